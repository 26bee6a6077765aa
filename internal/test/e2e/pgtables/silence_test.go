//go:build realsql && unix

package pgtables_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// stopBackends stops the backends of the test's own server that satisfy a condition, at a moment when they are idle.
func stopBackends(r *e2e.Replicated, condition string) (resume func()) {
	r.T.Helper()
	var pids string
	signal := func(s syscall.Signal) {
		for text := range strings.SplitSeq(pids, ",") {
			if pid, err := strconv.Atoi(text); err == nil {
				syscall.Kill(pid, s)
			}
		}
	}
	resume = func() { signal(syscall.SIGCONT) }
	r.T.Cleanup(resume)
	const areIdle = "bool_and(wait_event_type IS NOT DISTINCT FROM 'Client' AND state <> 'idle in transaction')"
	observer := r.Session()
	r.Until("the backends are stopped", func() bool {
		resume()
		pids = r.ValueOn(observer, "SELECT CASE WHEN "+areIdle+" THEN string_agg(pid::text, ',') END FROM pg_stat_activity WHERE "+condition)
		signal(syscall.SIGSTOP)
		return pids != "" && r.ValueOn(observer, "SELECT "+areIdle+" FROM pg_stat_activity WHERE pid IN ("+pids+")") == "t"
	})
	return resume
}

func TestPostgresSilenceIsLimited(t *testing.T) {
	t.Parallel()
	if !testenv.Full() {
		t.Skip("it waits for real timeouts, and is part of scripts/test --full")
	}
	const (
		sink    = `CREATE TABLE copied WITH (connector = 'postgres', url = '%s&application_name=sink', table = 'copied') AS TABLE orders;`
		journal = "SET ledger.postgres.url = '%s&application_name=journal'; SET ledger.postgres.lease = '60s';"
		slow    = `CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(20); RETURN NEW; END';
			CREATE TRIGGER slow BEFORE INSERT ON copied FOR EACH ROW WHEN (NEW.id = 99) EXECUTE FUNCTION slow()`
		noticed = "has stopped answering"
	)
	for name, c := range map[string]struct {
		stopped      string
		pooled       bool
		holdsTheSlot bool
	}{
		"a sink":                 {stopped: "application_name = 'sink'"},
		"a sink behind a pooler": {stopped: "application_name = 'sink'", pooled: true},
		"a journal":              {stopped: "application_name = 'journal'"},
		"a source's queries":     {stopped: "application_name = 'tridentd' AND backend_type = 'client backend'"},
		"a source's stream":      {stopped: "backend_type = 'walsender'", holdsTheSlot: true},
		"slow work":              {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := e2e.OwnReplicated(t, e2e.CreateShop+"; CREATE TABLE copied (LIKE orders INCLUDING ALL)")
			statements := fmt.Sprintf(sink, r.URL)
			if c.pooled {
				statements = fmt.Sprintf(sink, testenv.PgBouncer(t, r.URL))
			}
			r.DeclareShop(statements + fmt.Sprintf(journal, r.URL))
			p := r.Spawn(r.RunArgs()...)
			isCopied := func() bool { return slices.Equal(r.Answer("TABLE copied"), r.Answer("TABLE orders")) }
			r.Until("the sink is filled", isCopied)
			resume := func() {}
			if c.stopped == "" {
				r.SQL(slow)
			} else {
				resume = stopBackends(r, c.stopped)
			}
			r.SQL("INSERT INTO orders VALUES (99, 'new', 1)")
			if strings.Contains(c.stopped, "backend_type") {
				r.Until("the log names the process", func() bool { return strings.Contains(p.Log.String(), "of the server at") })
			}
			if c.holdsTheSlot {
				resume()
			}
			r.Until("the sink has the row", isCopied)
			if c.stopped == "" {
				r.Lacks(p.Log.String(), noticed)
			}
			resume()
			r.Follows()
		})
	}
}
