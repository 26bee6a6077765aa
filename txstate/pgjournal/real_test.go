//go:build realsql

package pgjournal

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/testenv"
	"github.com/tridentd/tridentd/txstate"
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

func at(offset int64) txstate.Mark {
	return txstate.Mark{Journal: 1<<63 + 1, Offset: offset, Stamp: -uint64(offset), Txid: batch.Txid(offset)}
}

func image(text string) func(func([]byte, error) bool) {
	return func(yield func([]byte, error) bool) { yield([]byte(text), nil) }
}

// holds compares the journal's records, as they were before meanwhile was called.
func holds(t *testing.T, j *journal, end int64, want string, meanwhile func()) {
	t.Helper()
	must(t, j.Read(t.Context(), func(v txstate.JournalView) error {
		meanwhile()
		var got []string
		for _, records := range []func(func([]byte, error) bool){v.Image(), v.Writes(v.Head().Image)} {
			for r, err := range records {
				must(t, err)
				got = append(got, string(r))
			}
		}
		if strings.Join(got, " ") != want || v.Head().End != at(end) {
			t.Errorf("%q up to %+v, want %s up to %d", got, v.Head().End, want, end)
		}
		return nil
	}))
}

// TestOneOfMany starts processes at once on a database without the tables.
func TestOneOfMany(t *testing.T) {
	url := testenv.Postgres(t).Database(t)
	var leaders atomic.Int32
	var wg sync.WaitGroup
	for range 4 {
		j := process(t, url, DefaultLease)
		wg.Go(func() {
			if _, err := j.Acquire(t.Context(), false); err == nil {
				leaders.Add(1)
			} else if batch.CodeOf(err) != batch.CodeLockHeld || !strings.Contains(err.Error(), "held by process") {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if n := leaders.Load(); n != 1 {
		t.Errorf("%d leaders", n)
	}
}

// TestDeposed has a leader stand still beyond its lease: once another has the lock, nothing that it does counts.
func TestDeposed(t *testing.T) {
	ctx, url := t.Context(), testenv.Postgres(t).Database(t)
	old, now := process(t, url, MinLease), process(t, url, MinLease)
	l := lead(t, old)
	must(t, l.Claim(ctx, 7))
	must(t, old.Replace(ctx, at(1), image("a")))
	l.stop()
	<-l.stopped
	next, err := now.Acquire(ctx, true)
	must(t, err)
	if next.Epoch() != 7 {
		t.Errorf("epoch %d", next.Epoch())
	}
	for i, err := range []error{old.Append(ctx, at(1), at(2), []byte("x")), old.Replace(ctx, at(2), image("x")), old.Fence(ctx), l.Claim(ctx, 9), l.Pass(ctx), l.Err()} {
		if err == nil || batch.CodeOf(err) != batch.CodeLockLost {
			t.Errorf("call %d: %v", i, err)
		}
	}
	must(t, l.Release(ctx))
	must(t, now.Append(ctx, at(1), at(2), []byte("b")))
	holds(t, now, 2, "a b", func() {})
}

// TestLateWrite has an append arrive behind the fence that was to settle it, and one that doesn't follow the end.
func TestLateWrite(t *testing.T) {
	ctx, j := t.Context(), process(t, testenv.Postgres(t).Database(t), DefaultLease)
	lead(t, j)
	must(t, j.Replace(ctx, at(1), image("a")))
	astray := j.Append(ctx, at(2), at(3), []byte("x"))
	turn := j.turn.Load()
	must(t, j.Fence(ctx))
	j.turn.Store(turn)
	for _, err := range []error{astray, j.Append(ctx, at(1), at(2), []byte("x"))} {
		if err == nil || batch.KindOf(err) != batch.Transient {
			t.Errorf("%v", err)
		}
	}
	holds(t, j, 1, "a", func() {})
}

func TestImageBesideReadersAndWrites(t *testing.T) {
	ctx, j := t.Context(), process(t, testenv.Postgres(t).Database(t), DefaultLease)
	lead(t, j)
	must(t, j.Replace(ctx, at(1), image("a")))
	must(t, j.Append(ctx, at(1), at(2), []byte("b")))
	holds(t, j, 2, "a b", func() {
		must(t, j.Replace(ctx, at(2), func(yield func([]byte, error) bool) {
			must(t, j.Append(ctx, at(2), at(3), []byte("c")))
			yield([]byte("ab"), nil)
		}))
	})
	holds(t, j, 3, "ab c", func() {})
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
	says(url+"&synchronous_commit=off", doctor.Warn, "may lose batches")
	says(url+"&role=pg_monitor", doctor.Error, "may not make or write")
}
