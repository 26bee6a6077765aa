package protocol_test

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/tridentd/tridentd/internal/cluster/protocol"
)

const (
	ms = time.Millisecond

	stormLength    = 800 * ms // faults happen until then
	inputLength    = stormLength + 60*ms
	recoveryLimit  = 10 * time.Second // the pipeline must have finished this long after the last fault
	recordInterval = 4 * ms
	sessionTimeout = 20 * ms
	probeInterval  = 25 * ms
)

// faults holds the probability of each fault. A seed enables a random subset, so that one kind does not mask another.
type faults struct {
	crash, pause float64 // at each step of a worker
	slow, stale  float64 // of an operation; of a worker's view of its assignment
	lose, repeat float64 // of a message
	overtake     bool    // decisions and some calls to prepare are slow, so that later runs overtake them
	ambiguous    float64 // of a write
	disk         float64 // of an access to a temporary file by a courier
	fail         float64 // of a call
	move         float64 // of a role, at each heartbeat
	command      float64 // at each heartbeat
	usurp        float64 // at each heartbeat: a worker claims the master's role, and the holder may be paused
	outage       float64 // at each heartbeat: all workers lose messages
	late         float64 // of a delivery: the process is paused just before its commit
	unaware      bool    // masters ignore the reports that show them to be fenced
}

// world is a cluster with a virtual clock. Everything that happens in it follows from its seed.
type world struct {
	rng    *rand.Rand
	now    time.Duration
	queue  events
	serial uint64
	faults faults
	job    job
	large  float64 // the probability that a courier has limits that most bodies exceed

	workers  []*worker
	holders  []*worker // by role: the group's assignment
	inboxes  [][]*listener
	ledger   ledger
	journals []journal
	outlets  []outlet

	outputQuarters uint64 // how many of four batches have output that the slots deliver
	planted        bug    // empty for none

	stopped error // a confirmed Stop or Conflict
	seen    map[string]int
	trace   func(format string, args ...any) // may be nil
}

// newWorld returns a cluster that is about to start on a whole store.
func newWorld(seed uint64, seen map[string]int) *world {
	w := &world{rng: rand.New(rand.NewPCG(seed, 0)), seen: seen}
	// Most races need all slots to be in some state at once, so most clusters are small.
	slots, workers := 1+w.rng.IntN(3), 2+w.rng.IntN(3)
	switch {
	case seed%200 == 0:
		slots, workers = 50, 50
	case seed%10 == 0:
		slots, workers = 4+w.rng.IntN(9), 1+w.rng.IntN(12)
	}
	some := func(most float64) float64 { return float64(min(w.rng.IntN(3), 1)) * w.rng.Float64() * most }
	n := float64(slots)
	w.faults = faults{
		crash: some(0.02) / n, pause: some(0.02) / n, slow: some(0.1) / n, stale: some(1),
		lose: some(0.02) / n, repeat: some(0.2), ambiguous: some(0.3) / n, fail: some(0.05) / n,
		move: some(0.3) / n, command: some(0.02), usurp: some(0.15), outage: some(0.15), unaware: w.chance(0.5),
		overtake: w.chance(0.2), late: some(0.1) / n, disk: some(0.02) / n,
	}
	w.large = some(1.5)
	w.job = job{slots: slots, keys: 2 * uint64(slots)}
	w.holders, w.inboxes, w.journals = make([]*worker, slots+1), make([][]*listener, slots+1), make([]journal, slots)
	w.ledger, w.outlets, w.outputQuarters = newLedger(w.job, w.rng), make([]outlet, slots), []uint64{0, 2, 3, 4}[w.rng.IntN(4)]
	for id := range workers {
		k := &worker{world: w, name: fmt.Sprint("worker ", id), disks: make([]*store, slots)}
		w.workers = append(w.workers, k)
		k.start()
	}
	w.heartbeat()
	w.after(stormLength, nil, func() { w.faults = faults{} })
	return w
}

// run advances the clock until the condition holds, which it tests at each heartbeat.
func (w *world) run(until func() bool) {
	limit := max(w.now, stormLength) + recoveryLimit
	for next := w.now; ; {
		e := heap.Pop(&w.queue).(*event)
		w.now = e.at
		switch in := e.scope; {
		case in == nil:
			e.do()
		case in.ended():
		case in.worker.wakes > w.now:
			w.after(in.worker.wakes-w.now+w.latency(), in, e.do)
		case !in.worker.interrupted():
			e.do()
		default:
			w.after(0, in, e.do)
		}
		if w.now >= next {
			next = w.now + sessionTimeout
			if until() {
				return
			}
			require(w.now < limit, "no progress although the faults have stopped")
		}
	}
}

// finished reports whether all input is committed, and every slot's owner knows it and has applied it.
func (w *world) finished() bool {
	require(w.stopped == nil, "the pipeline stopped although no data was lost: %v", w.stopped)
	last := w.ledger.last()
	if last.to < w.input(inputLength) {
		return false
	}
	for slot := range w.journals {
		if w.holders[slot] == nil {
			return false
		}
		o, ok := w.holders[slot].roles[slot].(*owner)
		if !ok || !o.finished || o.store.generation != w.ledger.placement.Generation || o.store.txid != last.Txid ||
			!o.idle() || o.offered {
			return false
		}
	}
	l, ok := w.holders[w.master()].roles[w.master()].(*leader)
	return ok && l.protocol != nil && l.protocol.Delivered(last.Txid) && l.mail.holdsOnly(0)
}

// input returns the number of records that the source has at a time.
func (w *world) input(at time.Duration) int { return int(min(at, inputLength) / recordInterval) }

// master is the master's role, and its inbox. The roles below it are the slots.
func (w *world) master() int { return w.job.slots }

func (w *world) address(role int) int {
	if role == w.master() {
		return protocol.ToMaster
	}
	return role
}

func (w *world) chance(p float64) bool { return p > 0 && w.rng.Float64() < p }

func (w *world) upTo(d time.Duration) time.Duration { return time.Duration(w.rng.Int64N(int64(d))) }

func (w *world) latency() time.Duration {
	if w.chance(w.faults.slow) {
		return w.upTo(80 * ms)
	}
	return w.upTo(ms)
}

// note counts a situation that the simulation is meant to reach.
func (w *world) note(what string) {
	w.seen[what]++
	if w.trace != nil {
		w.trace("%v %s", w.now, what)
	}
}

// require panics, so that the protocol's own broken invariants and the simulation's are reported alike.
func require(cond bool, format string, args ...any) {
	if !cond {
		panic(fmt.Sprintf(format, args...))
	}
}

// scope is the lifetime of a process, or of a role within one. Its events wait while the process is paused.
type scope struct {
	worker *worker
	parent *scope
	over   bool
}

func (s *scope) ended() bool { return s.over || s.parent != nil && s.parent.over }

// after schedules a function. An event without a scope belongs to Kafka, and always happens.
func (w *world) after(d time.Duration, in *scope, do func()) {
	w.serial++
	heap.Push(&w.queue, &event{w.now + d, w.serial, in, do})
}

func (w *world) soon(in *scope, do func()) { w.after(w.latency(), in, do) }

type event struct {
	at     time.Duration
	serial uint64
	scope  *scope
	do     func()
}

type events []*event

func (q events) Len() int      { return len(q) }
func (q events) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *events) Push(e any)   { *q = append(*q, e.(*event)) }

func (q events) Less(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].serial < q[j].serial
}

func (q *events) Pop() any {
	e := (*q)[len(*q)-1]
	*q = (*q)[:len(*q)-1]
	return e
}
