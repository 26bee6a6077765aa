//go:build realsql

package pgjournal

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/txstate/txstatetest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func process(t *testing.T, url string, term time.Duration) *journal {
	t.Helper()
	j, err := New(url).Lease(term).open("p", "")
	must(t, err)
	t.Cleanup(func() { j.Close(context.WithoutCancel(t.Context())) })
	return j
}

func lead(t *testing.T, j *journal) *lease {
	t.Helper()
	_, err := j.Acquire(t.Context(), false)
	must(t, err)
	return j.lease.Load()
}

var (
	at    = txstatetest.MarkAt
	image = txstatetest.ImageOf
)

func TestConformance(t *testing.T) {
	txstatetest.RunJournal(t, func(t *testing.T) txstatetest.JournalFixture {
		url := testenv.Postgres(t).Database(t)
		return txstatetest.JournalFixture{
			Open: func(expiring bool) txstate.Journal {
				term := DefaultLease
				if expiring {
					term = MinLease
				}
				j, err := New(url).Lease(term).open("p", "")
				must(t, err)
				return j
			},
			Stall: func(held txstate.Lease) {
				l := held.(*lease)
				l.stop()
				<-l.stopped
			},
		}
	})
}

// TestLateWrite has an append arrive after the fence that was to settle it.
func TestLateWrite(t *testing.T) {
	ctx, j := t.Context(), process(t, testenv.Postgres(t).Database(t), DefaultLease)
	lead(t, j)
	must(t, j.Replace(ctx, at(1), image("a")))
	turn := j.turn.Load()
	must(t, j.Fence(ctx))
	j.turn.Store(turn)
	if err := j.Append(ctx, at(1), at(2), []byte("x")); err == nil || batch.KindOf(err) != batch.Transient {
		t.Errorf("%v", err)
	}
	txstatetest.Holds(t, j, 1, "a")
}

func TestViewOutlivesItsImage(t *testing.T) {
	ctx, j := t.Context(), process(t, testenv.Postgres(t).Database(t), DefaultLease)
	lead(t, j)
	must(t, j.Replace(ctx, at(1), image("a")))
	must(t, j.Read(ctx, func(v txstate.JournalView) error {
		must(t, j.Replace(ctx, at(2), image("b")))
		got, err := txstatetest.Contents(v)
		if got != "a" {
			t.Errorf("the view holds %q", got)
		}
		return err
	}))
}

// TestAwayBeyondTheLease: nothing passes meanwhile, and the lock is still held afterwards if nobody took it.
func TestAwayBeyondTheLease(t *testing.T) {
	server := testenv.Postgres(t)
	proxy := testenv.NewProxy(t, server.Addr(t))
	l := lead(t, process(t, testenv.Through(t, server.Database(t), proxy), MinLease))
	l.stop()
	<-l.stopped
	proxy.Refuse()
	time.Sleep(time.Until(*l.sure.Load()))
	if err := l.Pass(t.Context()); err == nil || batch.KindOf(err) != batch.Transient {
		t.Errorf("%v", err)
	}
	proxy.Accept(t)
	l.j.db.SetMaxIdleConns(0) // those that were cut
	must(t, l.Pass(t.Context()))
}

// A deferred trigger sees the setting with which a transaction commits.
func TestWritesAreSynchronousWhateverTheDatabaseSays(t *testing.T) {
	j := process(t, testenv.Postgres(t).Database(t)+"&synchronous_commit=off", DefaultLease)
	lead(t, j)
	for _, statement := range []string{
		"CREATE TABLE commits (setting text)",
		`CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
			AS 'BEGIN INSERT INTO commits VALUES (current_setting(''synchronous_commit'')); RETURN NULL; END'`,
		"CREATE CONSTRAINT TRIGGER note AFTER UPDATE ON tridentd_journals INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note()",
	} {
		_, err := j.db.ExecContext(t.Context(), statement)
		must(t, err)
	}
	must(t, j.Replace(t.Context(), at(5), image("a")))
	var settings string
	must(t, j.db.QueryRowContext(t.Context(), "SELECT string_agg(DISTINCT setting, ',') FROM commits").Scan(&settings))
	if settings != "on" {
		t.Errorf("the writes have committed with synchronous_commit = %s", settings)
	}
}

func TestCheck(t *testing.T) {
	server := testenv.Postgres(t)
	url := server.Database(t)
	says := func(url string, level doctor.Level, text string) {
		t.Helper()
		found := New(url).Check(t.Context(), doctor.Env{Pipeline: "p"})
		for _, f := range found {
			if f.Level == level && strings.Contains(f.Text, text) {
				return
			}
		}
		t.Errorf("%+v, want %s", found, text)
	}
	says(url, doctor.OK, "holds nothing yet")
	j := process(t, url, DefaultLease)
	lead(t, j)
	must(t, j.Replace(t.Context(), at(5), image("a")))
	says(url, doctor.OK, "holds txid 5")
	var fsync bool
	must(t, j.db.QueryRowContext(t.Context(), "SELECT current_setting('fsync')::bool").Scan(&fsync))
	if !fsync {
		says(url, doctor.Warn, "may lose batches")
	}
	says(url+"&role=pg_monitor", doctor.Error, "may not make or write")
}
