package quota

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

// newPool has 16 MiB to share, of which large readers get 12, and 48 MiB for one reader.
func newPool() *Pool { return NewPool(64 * mib) }

// holding returns the account of a new reader, which is closed when it is evicted.
func holding(t *testing.T, p *Pool, size int) *Account {
	t.Helper()
	var a Account
	ctx, _ := p.NewReader(t.Context(), func() { a.reader.Close() })
	a = Open(ctx)
	if !a.TryReserve(size) {
		t.Fatalf("%d bytes are refused", size)
	}
	return &a
}

// asking calls Reserve in the background, and returns once that has ended or waits.
func asking(ctx context.Context, a *Account, size int) chan error {
	done := make(chan error, 1)
	go func() { done <- a.Reserve(ctx, size, "a test") }()
	synctest.Wait()
	return done
}

func expectUsage(t *testing.T, p *Pool, wantHeld, wantWaiting int) {
	t.Helper()
	synctest.Wait()
	if held, waiting := p.Usage(); held != wantHeld || waiting != wantWaiting {
		t.Fatalf("%d bytes are held and %d readers wait, want %d and %d", held, waiting, wantHeld, wantWaiting)
	}
}

func TestLargeReadersTakeTurnsAndSmallOnesPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool()
		first, second, third := holding(t, p, 48*mib), holding(t, p, 6*mib), holding(t, p, 6*mib)
		ctx, cancel := context.WithCancel(t.Context())
		asking(t.Context(), second, 40*mib)
		cancelled := asking(ctx, third, 30*mib)
		for range 4 {
			holding(t, p, mib)
		}
		lookup := holding(t, p, Guaranteed)
		if lookup.TryReserve(Guaranteed + 1) {
			t.Error("a full pool grants more than it guarantees")
		}
		lookup.Release()
		if err := first.Reserve(t.Context(), 48*mib+1, "a test"); !errors.Is(err, ErrMemory) {
			t.Errorf("beyond the exclusive part: %v", err)
		}
		expectUsage(t, p, 64*mib, 2)
		first.Release()
		expectUsage(t, p, 50*mib, 1)
		cancel()
		if err := <-cancelled; !errors.Is(err, context.Canceled) {
			t.Errorf("a cancelled wait: %v", err)
		}
		expectUsage(t, p, 50*mib, 0)
	})
}

func TestAGrowingReaderKeepsItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool()
		owner, other, growing := holding(t, p, 48*mib), holding(t, p, 6*mib), holding(t, p, 6*mib)
		asking(t.Context(), growing, 7*mib)
		asking(t.Context(), holding(t, p, 0), 40*mib)
		other.Release()
		expectUsage(t, p, 55*mib, 1)
		asking(t.Context(), growing, 20*mib)
		owner.Release()
		expectUsage(t, p, 20*mib, 1)
	})
}

func TestStalledReadersAreEvictedOnlyForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool()
		for _, size := range []int{40 * mib, 5 * mib, mib} {
			holding(t, p, size).reader.Stall()
		}
		resumed := holding(t, p, 6*mib).reader
		resumed.Stall()
		time.Sleep(time.Hour)
		resumed.Resume()
		expectUsage(t, p, 52*mib, 0)
		if err := <-asking(t.Context(), holding(t, p, 0), 20*mib); err != nil {
			t.Fatal(err)
		}
		expectUsage(t, p, 27*mib, 0)
	})
}

func TestReadersThatFitAloneAllFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const readers = 50
		p := newPool()
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		var all sync.WaitGroup
		for seed := range uint64(readers) {
			a, r := holding(t, p, 0), rand.New(rand.NewPCG(seed, 0))
			all.Go(func() {
				defer a.Release()
				for range 100 {
					size := r.IntN(48*mib) >> r.IntN(10)
					if err := a.Reserve(ctx, size, "a test"); err != nil {
						t.Error(err)
						return
					}
					a.Shrink(size)
					if held, _ := p.Usage(); held > p.Size()+readers*Guaranteed {
						t.Errorf("%d bytes are held", held)
					}
					time.Sleep(time.Duration(r.IntN(1000)))
				}
			})
		}
		all.Wait()
		expectUsage(t, p, 0, 0)
	})
}
