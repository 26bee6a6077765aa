//go:build realsql

package sqlsink

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
)

// slowFunction returns the statement that creates the trigger function slow, for a table with the column id.
func slowFunction(perRow time.Duration) string {
	const rowsPerSleep = 50 // a short sleep would take much longer than requested
	return fmt.Sprintf(`CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS
'BEGIN IF NEW.id %% %d = 0 THEN PERFORM pg_sleep(%f); END IF; RETURN NEW; END';`,
		rowsPerSleep, (rowsPerSleep * perRow).Seconds())
}

// slowLoad returns a number of rows that take longer than a timeout.
func slowLoad() (rows int, perRow, timeout time.Duration) {
	if testenv.Full() {
		return 60_000, time.Millisecond, DefaultTimeout
	}
	return 40_000, 100 * time.Microsecond, 3 * time.Second
}

// slowTable is a table that implements sinktest.Slow.
type slowTable struct {
	table
	timeout *time.Duration // of the sinks that are opened next
}

func (t slowTable) Open() (sink.Sink, error) {
	s := t.sink(t.t, "docs", nil, "doc")
	s.cfg.Timeout = *t.timeout
	return wrapped{s}, nil
}

func (t slowTable) SlowDown(perRow time.Duration) error {
	_, _, *t.timeout = slowLoad()
	_, err := t.db(t.t).ExecContext(context.Background(),
		slowFunction(perRow)+"CREATE TRIGGER slow BEFORE INSERT ON docs FOR EACH ROW EXECUTE FUNCTION slow()")
	return err
}

func TestConformancePostgres(t *testing.T) {
	t.Parallel()
	rows, perRow, _ := slowLoad()
	newTarget := func(t *testing.T) sinktest.Target { return slowTable{newTable(t, server(t)), new(DefaultTimeout)} }
	sinktest.Run(t, newTarget, sinktest.LargeBatch(rows, perRow))
}

// slowBatch returns a claimed sink for the table t, which the statements extend, and a batch that exceeds its timeout.
func slowBatch(t *testing.T, statements string) (place, *Sink, *sink.Output) {
	rows, perRow, timeout := slowLoad()
	p := server(t)
	p.exec(t, "CREATE TABLE t (id integer PRIMARY KEY);"+slowFunction(perRow)+statements)
	s := p.sink(t, "t", []string{"id"}, "id")
	_, err := s.Claim(t.Context(), 1)
	must(t, err)
	s.cfg.Timeout = timeout
	return p, s, numberedRows(rows)
}

// numberedRows returns the first batch for the table t.
func numberedRows(rows int) *sink.Output {
	values := make([]string, rows)
	for i := range values {
		values[i] = fmt.Sprintf(`{"id":%d}`, i)
	}
	return output(1, values...)
}

func TestSlowDeferredTriggersGetTimeForAllRows(t *testing.T) {
	t.Parallel()
	p, s, out := slowBatch(t,
		"CREATE CONSTRAINT TRIGGER slow AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION slow()")
	deliver(t, s, out)
	if got := p.rows(t, "SELECT count(*) FROM t"); got != fmt.Sprint(out.Count) {
		t.Errorf("the table has %s of %d rows", got, out.Count)
	}
}

// The statement's timeout is longer than the test may run, so only the missing answers can end the batch.
func TestALargeBatchNoticesADeadServer(t *testing.T) {
	t.Parallel()
	p := server(t)
	p.exec(t, `CREATE TABLE t (id integer PRIMARY KEY); CREATE SEQUENCE reached;
CREATE FUNCTION linger() RETURNS trigger LANGUAGE plpgsql AS
'BEGIN PERFORM nextval(''reached''); PERFORM pg_advisory_xact_lock_shared(1); RETURN NEW; END';
CREATE TRIGGER linger BEFORE INSERT ON t FOR EACH ROW WHEN (NEW.id = 30000) EXECUTE FUNCTION linger()`)
	holder, err := p.db(t).BeginTx(t.Context(), nil)
	must(t, err)
	_, err = holder.ExecContext(t.Context(), "SELECT pg_advisory_xact_lock(1)")
	must(t, err)

	address, err := url.Parse(p.url)
	must(t, err)
	proxy := testenv.NewProxy(t, address.Host)
	s := place{url: testenv.Through(t, p.url, proxy)}.sink(t, "t", []string{"id"}, "id")
	_, err = s.Claim(t.Context(), 1)
	must(t, err)
	s.cfg.Timeout = time.Hour
	ended := make(chan error, 1)
	go func() { ended <- s.Prepare(t.Context(), numberedRows(60_000)) }()
	for p.rows(t, "SELECT is_called::text FROM reached") != "true" {
		select {
		case err := <-ended:
			t.Fatalf("the batch has ended early: %v", err)
		case <-time.After(10 * time.Millisecond):
		}
	}
	proxy.SwallowRequests(true)
	proxy.SwallowReplies(true)
	must(t, holder.Rollback())

	err = <-ended
	if err == nil || batch.KindOf(err) != batch.Transient || !strings.Contains(err.Error(), "has stopped answering") {
		t.Errorf("got %v, want a transient error that names the silent server", err)
	}
	proxy.Cut()
}

func TestASlowTableIsSearchedInPieces(t *testing.T) {
	t.Parallel()
	_, s, out := slowBatch(t, `CREATE TRIGGER slow BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION slow();
ALTER TABLE t ADD CHECK (id <> 1)`)
	refused, err := s.Screen(t.Context(), out, 10)
	if err != nil || len(refused) != 1 || refused[0].Index != 1 {
		t.Errorf("got %v, %v, want the second row to be refused", refused, err)
	}
}
