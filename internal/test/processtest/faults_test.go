//go:build realkafka

package processtest

import (
	"cmp"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// trial runs the shop under load, and injects faults.
type trial struct {
	*cluster
	rng     *rand.Rand
	finish  func() int64
	master  *worker
	answers []totals
	faults  map[string]int
	kills   int
}

// newTrial starts with one worker, and scales to four.
func newTrial(t *testing.T, k *testenv.KafkaServer, slots int, lease time.Duration) *trial {
	tr := &trial{rng: rand.New(rand.NewPCG(1, 2)), faults: map[string]int{}}
	tr.cluster = newCluster(t, k, slots, lease, shop)
	k.TopicNamed(t, tr.topic("closed"), 1, nil)
	k.TopicNamed(t, tr.topic("matched"), 1, nil)
	tr.finish = tr.startLoad()
	tr.scale(1)
	tr.scale(4)
	return tr
}

func (tr *trial) note(fault string, w *worker) {
	if w == tr.master {
		fault += " (master)"
	}
	tr.faults[fault]++
	tr.t.Logf("%s %s: %s", time.Now().Format("15:04:05.000"), fault, w.name)
}

// recover waits for progress, and queries a random worker.
func (tr *trial) recover() {
	tr.t.Helper()
	tr.master = tr.awaitProgress()
	if w := tr.workers[tr.rng.IntN(len(tr.workers))]; !w.isolated {
		tr.answers = append(tr.answers, tr.query(w, 1))
	}
}

// scale starts workers, or stops the newest gracefully, one at a time.
func (tr *trial) scale(n int) {
	tr.t.Helper()
	for len(tr.workers) < n {
		tr.start()
	}
	for _, w := range slices.Clone(tr.workers[n:]) {
		tr.note("stop", w)
		tr.stop(w)
	}
	tr.recover()
}

// replace kills a worker, deletes its directory and starts another.
func (tr *trial) replace(w *worker) {
	tr.note("kill", w)
	tr.kills++
	tr.kill(w)
	tr.must(os.RemoveAll(w.dir))
	tr.start()
}

// isolate keeps a worker away until the others have taken over its work.
func (tr *trial) isolate(w *worker, begin, end func()) {
	tr.t.Helper()
	func() {
		begin()
		defer end()
		w.isolated = true
		tr.recover()
	}()
	w.isolated = false
	tr.recover()
}

func (tr *trial) pause(w *worker) {
	tr.t.Helper()
	tr.note("pause", w)
	signal := func(s syscall.Signal) func() { return func() { tr.must(w.cmd.Process.Signal(s)) } }
	tr.isolate(w, signal(syscall.SIGSTOP), signal(syscall.SIGCONT))
}

func (tr *trial) cutOff(w *worker) {
	tr.t.Helper()
	tr.note("cut off", w)
	tr.isolate(w, w.link.cut.Lock, w.link.cut.Unlock)
}

// other returns a random worker that is not one of the given ones.
func (tr *trial) other(not ...*worker) *worker {
	others := slices.DeleteFunc(slices.Clone(tr.workers), func(w *worker) bool { return slices.Contains(not, w) })
	return others[tr.rng.IntN(len(others))]
}

// verify scales to two workers, ends the load, and checks all results.
func (tr *trial) verify() {
	tr.t.Helper()
	tr.scale(2)
	n := tr.finish()
	for _, w := range tr.workers {
		last := tr.query(w, n)
		tr.answers = append(tr.answers, last)
		if last.events != n {
			tr.t.Fatalf("the totals include %d events, want %d", last.events, n)
		}
	}
	slices.SortFunc(tr.answers, func(a, b totals) int { return cmp.Compare(a.txid, b.txid) })
	tr.checkAnswers(tr.awaitIdle(), tr.answers)
	tr.stopAndCheckSinks(n)
	out := tr.command("replay", "--verify")
	if !strings.Contains(out, "final state equal") {
		tr.t.Errorf("replay --verify prints:\n%s", out)
	}
	tr.t.Logf("%d events, %d queries, faults: %v\n%s", n, len(tr.answers), tr.faults, out)
}

func TestResultsAreExactAfterEachKindOfFault(t *testing.T) {
	t.Parallel()
	tr := newTrial(t, testenv.Kafka(t), 4, sharedLease)
	// Each fault waits for a lease to expire. Idle workers cost CPU meanwhile, so only the first has four.
	tr.replace(tr.other(tr.master))
	tr.recover()
	tr.scale(2)
	tr.replace(tr.master)
	tr.recover()
	tr.pause(tr.master)
	tr.cutOff(tr.master)
	tr.verify()
}
