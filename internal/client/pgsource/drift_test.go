package pgsource

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/client/receiver"
)

func TestDriftOverAHistory(t *testing.T) {
	// A step has the definitions of the file and of the database, and ends with ! if they have drifted.
	for name, history := range map[string]string{
		"no namesake":               "a: b:",
		"a namesake appears":        "a: a:x a:y!",
		"the database comes back":   "a:x a:y! a:! a:x",
		"the file follows":          "a:a a:b! b:b b:c!",
		"the database follows":      "a:a b:a b:b b:a!",
		"the file is rolled back":   "a:a b:b a:b! b:b",
		"the file outlives its own": "a:a a:! b:",
	} {
		var states namesakeStates
		for i, step := range strings.Fields(history) {
			pair, want := strings.CutSuffix(step, "!")
			file, database, _ := strings.Cut(pair, ":")
			all := []receiver.Namesake{{Digest: file, Matches: func(d string) bool { return d == file }}}
			states = states.next(all, map[string]string{all[0].Label(): database})
			if got := len(states.drifts(all)) > 0; got != want {
				t.Errorf("%s, step %d: drifted is %t", name, i+1, got)
			}
		}
	}
}
