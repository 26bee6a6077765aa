package pgserve

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/base/pgport"
	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/operate/backend"
)

// lagging is a pipeline that has not heard from its source for an hour.
type lagging struct{ *backend.Backend }

func (lagging) Staleness(context.Context, bool) staleness.Report {
	return staleness.Report{Sources: map[string]staleness.Source{"orders": {Applied: time.Now().Add(-time.Hour)}}}
}

func TestEveryWayOfReadingHeedsStaleness(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	s := newServer(pgport.Config{Pipeline: "shop", Logger: hclog.NewNullLogger()}, lagging{w.backend}, defaultLimits)
	s.start(must(net.Listen("tcp", "127.0.0.1:0")))
	t.Cleanup(s.Close)
	c := connect(t, s.url())
	has := func(text, part string, want bool) {
		t.Helper()
		if got := c.ask(text); strings.Contains(got, part) != want {
			t.Errorf("%s: %s", text, got)
		}
	}
	has("SELECT 1", "WARNING", false)
	has("TABLE revenue", "WARNING", true)
	has("TABLE revenue", "WARNING", false)

	c.ask("SET tridentd.max_staleness = '59min'")
	for _, text := range []string{
		`TABLE sales."Big Orders"`,
		"COPY revenue TO STDOUT",
		"SELECT current_setting('TimeZone') FROM revenue",
		"BEGIN; DECLARE c CURSOR FOR TABLE revenue; FETCH 1 FROM c",
		"BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1; TABLE revenue",
	} {
		has(text, "ERROR 55000", true)
		c.ask("ROLLBACK")
	}
	has("SELECT status FROM tridentd.views", "stale", true)
	has("SET tridentd.max_staleness = '2h'; TABLE revenue", "ERROR", false)
}
