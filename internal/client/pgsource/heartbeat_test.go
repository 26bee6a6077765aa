package pgsource

import (
	"strings"
	"testing"
	"time"
)

func TestOnlyAStreamThatStaysBehindIsWithheld(t *testing.T) {
	var s stall
	verdict := ""
	for _, step := range []struct {
		what           string
		second         int64
		progress       streamProgress
		expectsNothing bool
		reconnects     bool
		withheld       bool
	}{
		{what: "start", second: 1},
		{what: "idle", second: 100, expectsNothing: true},
		{what: "in a long transaction", second: 200, progress: streamProgress{0, 7}},
		{what: "briefly behind", second: 229, progress: streamProgress{0, 7}},
		{what: "long behind", second: 230, progress: streamProgress{0, 7}, withheld: true},
		{what: "in a new session", second: 231, reconnects: true, withheld: true},
		{what: "advancing", second: 232, progress: streamProgress{1, 0}},
	} {
		if step.reconnects {
			s = stall{}
		}
		verdict = s.verdict(verdict, step.progress, step.expectsNothing, "east", time.Unix(step.second, 0))
		if strings.Contains(verdict, "'east'") != step.withheld {
			t.Errorf("%s: %q", step.what, verdict)
		}
	}
}
