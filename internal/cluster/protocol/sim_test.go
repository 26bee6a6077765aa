package protocol_test

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

var (
	onlySeed  = flag.Uint64("seed", 0, "simulate only this seed, and print every message and action")
	seedCount = flag.Uint64("seeds", 0, "the number of seeds to simulate")
)

// simulate plays a scenario for seeds 1 to n, and returns how often each situation arose.
func simulate(t *testing.T, n uint64, scenario func(*world)) map[string]int {
	seen, first := map[string]int{}, uint64(1)
	if *onlySeed != 0 {
		first, n = *onlySeed, *onlySeed
	}
	for seed := first; seed <= n; seed++ {
		w := newWorld(seed, seen)
		if *onlySeed != 0 {
			w.trace = t.Logf
		}
		if failure, stack := attempt(func() { scenario(w) }); failure != nil {
			t.Fatalf("at %v: %v\nrepeat with -run '^%s$' -seed %d\n%s", w.now, failure, t.Name(), seed, stack)
		}
	}
	return seen
}

func attempt(f func()) (failure any, stack []byte) {
	defer func() {
		failure = recover()
		if failure != nil {
			stack = debug.Stack()
		}
	}()
	f()
	return nil, nil
}

// The model checks safety at every step: see checkStore, checkJournal, checkKept, publish, leader.computed and mail.
func TestSimulatedClusterMatchesOneProcess(t *testing.T) {
	seeds := uint64(300)
	switch {
	case *seedCount != 0:
		seeds = *seedCount
	case testenv.Full():
		seeds = 20_000
	case testing.Short():
		seeds = 30
	}
	seen := simulate(t, seeds, func(w *world) { w.run(w.finished) })
	t.Log(seen)
	if *onlySeed != 0 || testing.Short() {
		return
	}
	for _, situation := range []string{
		"ambiguous commit resolved", "batch prepared by a fenced master", "cancelled step", "claim by a zombie",
		"command", "commit", "crash", "duplicate message", "failed run", "false alarm", "fenced write", "image",
		"lost message", "pause", "resignation", "restored write set applied", "second computation", "second seed",
		"step over several write sets", "unacknowledged write",
		"command refused", "delivery", "delivery from the journal", "delivery skipped", "late claim by a zombie",
		"late commit by a zombie", "settled", "withdrawn output",
		"duplicate piece", "early piece", "lost piece", "lost ack", "full window", "spooled frame", "spooled reply",
		"kill between pieces", "handover with files", "failed file", "half-prepared batch", "spilled write set",
	} {
		if seen[situation] == 0 {
			t.Errorf("no seed reached this situation: %s", situation)
		}
	}
}

func TestSimulationIsDeterministic(t *testing.T) {
	play := func() (lines []string, seen map[string]int) {
		w := newWorld(7, map[string]int{})
		w.trace = func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
		w.run(w.finished)
		return lines, w.seen
	}
	lines, seen := play()
	if again, seenAgain := play(); !slices.Equal(lines, again) || !maps.Equal(seen, seenAgain) {
		t.Fatal("two simulations of one seed differ")
	}
}

func TestLostDataStopsTheCluster(t *testing.T) {
	lacks := func(err error) bool { return strings.Contains(err.Error(), "but the journal of slot 0") }
	for name, c := range map[string]struct {
		damage func(*world)
		want   func(error) bool
	}{
		"a deleted journal": {func(w *world) { w.journals[0].image, w.journals[0].records = store{}, nil }, lacks},
		"a truncated journal": {func(w *world) {
			before := w.ledger.entries[len(w.ledger.entries)-2]
			w.journals[0].image.txid, w.journals[0].image.rows = before.Txid, w.job.share(before.state, 0)
			w.journals[0].records = nil
		}, lacks},
		"a truncated ledger": {
			func(w *world) { w.ledger.history = &history{w.ledger.entries[:1:1]} },
			func(err error) bool { return errors.Is(err, protocol.ErrLedgerBehind) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 5, func(w *world) {
				w.faults.command = 0
				w.run(w.finished)
				for _, k := range w.workers {
					k.crash()
					clear(k.disks)
				}
				w.queue = nil
				c.damage(w)
				end := w.ledger.last().Ref
				for _, k := range w.workers {
					k.start()
				}
				w.heartbeat()
				w.run(func() bool { return w.stopped != nil })
				require(c.want(w.stopped), "stopped with: %v", w.stopped)
				require(w.ledger.last().Ref == end, "a batch committed after the loss")
			})
		})
	}
}
