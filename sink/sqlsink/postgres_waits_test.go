//go:build realsql

package sqlsink

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// slots returns the claimed sinks of n slots for the table t.
func slots(t *testing.T, url string, n int) (all []*Sink) {
	for i := range n {
		s, err := New(Config{
			Pipeline: "p", Sink: fmt.Sprint("out.slot-", i), URL: url, Table: "t", Columns: []string{"id"}, Divided: true,
		})
		must(t, err)
		t.Cleanup(func() { _ = s.Close(context.Background()) })
		_, err = s.Claim(t.Context(), 1)
		must(t, err)
		all = append(all, s)
	}
	return all
}

func expectTimeout(t *testing.T, err error, text string) {
	t.Helper()
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Kind != batch.Transient || e.Code != batch.CodeTimeout || !strings.Contains(e.Error(), text) {
		t.Fatalf("got %v, want a timeout with %q", err, text)
	}
}

func TestMoreSlotsThanThePoolHasConnections(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		ours    time.Duration
		poolers string
	}{
		"the sink gives up":   {time.Second, "120"},
		"the pooler gives up": {DefaultTimeout, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := server(t)
			p.exec(t, "CREATE TABLE t (id integer)")
			pooled := testenv.PgBouncer(t, p.url, testenv.Set("default_pool_size", "2"), testenv.Set("query_wait_timeout", c.poolers))
			all := slots(t, pooled, 3)
			must(t, all[0].Prepare(t.Context(), output(1, `{"id":0}`)))
			must(t, all[1].Prepare(t.Context(), output(1, `{"id":1}`)))

			last := all[2]
			last.cfg.Timeout = c.ours
			expectTimeout(t, last.Prepare(t.Context(), output(1, `{"id":2}`)), "cluster.slots + 1")
			_, err := last.Progress(t.Context())
			expectTimeout(t, err, "cluster.slots + 1")
			_, err = last.Claim(t.Context(), 1)
			expectTimeout(t, err, "cluster.slots + 1")
		})
	}
}

func TestSlowStatementOfASlotIsNotBlamedOnAPool(t *testing.T) {
	t.Parallel()
	p := server(t)
	p.exec(t, `CREATE TABLE t (id integer);
CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(60); RETURN NEW; END'`)
	s := slots(t, p.url, 1)[0]
	p.exec(t, "CREATE TRIGGER slow BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION slow()")
	s.cfg.Timeout = 3 * time.Second
	err := s.Prepare(t.Context(), output(1, `{"id":0}`))
	expectTimeout(t, err, "writing the batch")
	expectTimeout(t, err, "such as a trigger")
	if strings.Contains(err.Error(), "pool") {
		t.Errorf("the slot has a connection, but the error is: %v", err)
	}
}

// One slot has prepared, an ALTER TABLE waits for it, and the other slot queues behind the ALTER TABLE.
func TestSlotsYieldToAnAlterTable(t *testing.T) {
	t.Parallel()
	p := server(t)
	// A claim too locks the partitions of a table.
	p.exec(t, "CREATE TABLE t (id integer) PARTITION BY RANGE (id); CREATE TABLE rest PARTITION OF t DEFAULT")
	all, db := slots(t, p.url, 2), p.db(t)
	must(t, all[0].Prepare(t.Context(), output(1, `{"id":0}`)))
	altered := make(chan error, 1)
	go func() {
		_, err := db.ExecContext(t.Context(), "ALTER TABLE rest ADD CHECK (id >= 0)")
		altered <- err
	}()
	for queued := false; !queued; time.Sleep(time.Millisecond) {
		must(t, db.QueryRowContext(t.Context(), `SELECT count(*) > 0 FROM pg_locks JOIN pg_database d ON d.oid = database
WHERE datname = current_database() AND relation = 'rest'::regclass AND NOT granted`).Scan(&queued))
	}

	ctx, cancel := context.WithTimeout(t.Context(), DefaultTimeout/2) // less than other sinks wait for a lock
	defer cancel()
	expectTimeout(t, all[1].Prepare(ctx, output(1, `{"id":1}`)), "a lock on table t")
	_, err := all[1].Claim(ctx, 1)
	expectTimeout(t, err, "a lock on table t")

	must(t, all[0].Abort(t.Context()))
	must(t, <-altered)
	for i, s := range all {
		_, err := s.Claim(t.Context(), 1)
		must(t, err)
		deliver(t, s, output(1, fmt.Sprintf(`{"id":%d}`, i)))
	}
	p.expect(t, "SELECT id FROM t ORDER BY id", "0 1")
}
