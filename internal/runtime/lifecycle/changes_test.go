package lifecycle

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"
)

const changeTick = 250 * time.Millisecond

// simulatedChange is a change together with what happens to its fill.
type simulatedChange struct {
	Change
	takes  time.Duration
	stalls bool // its fill never ends
	fails  bool
	ending Ending // that of its failure

	// These count since the last crash.
	attempts, overtaken int
}

// changeWorld plays the loop and the fills for a Changes, and checks each of its decisions.
type changeWorld struct {
	t       *testing.T
	machine Changes
	now     time.Time
	serial  int
	pending []*simulatedChange // the wanted version less the running one
	attempt []*simulatedChange
	began   time.Time
}

func newChangeWorld(t *testing.T) *changeWorld { return &changeWorld{t: t, now: time.Unix(1, 0)} }

func (w *changeWorld) want(kind ChangeKind, priority Priority, takes time.Duration) *simulatedChange {
	w.serial++
	c := &simulatedChange{takes: takes}
	c.ChangeID = ChangeID{Kind: kind, Name: strconv.Itoa(w.serial)}
	c.Priority = priority
	w.pending = append(w.pending, c)
	return c
}

func (w *changeWorld) isPending(c *simulatedChange) bool { return slices.Contains(w.pending, c) }

func (w *changeWorld) remove(gone *simulatedChange) {
	w.pending = slices.DeleteFunc(w.pending, func(c *simulatedChange) bool { return c == gone })
	for _, c := range w.pending {
		c.Needs = slices.DeleteFunc(c.Needs, func(id ChangeID) bool { return id == gone.ChangeID })
	}
}

func (w *changeWorld) crash() {
	w.machine = Changes{}
	w.attempt = nil
	for _, c := range w.pending {
		c.attempts = 0
		c.overtaken = 0
	}
}

func (w *changeWorld) step() {
	w.now = w.now.Add(changeTick)
	var all []Change
	for _, c := range w.pending {
		all = append(all, c.Change)
	}
	w.machine.Want(all)
	if w.attempt == nil {
		w.begin()
	} else {
		w.fill()
	}
}

func (w *changeWorld) begin() {
	next := w.machine.Begin(w.now)
	includes := func(id ChangeID) bool {
		return slices.ContainsFunc(next, func(c Change) bool { return c.ChangeID == id })
	}
	for _, c := range w.pending {
		if !includes(c.ChangeID) {
			continue
		}
		lacksNeed := slices.ContainsFunc(c.Needs, func(id ChangeID) bool { return !includes(id) })
		if lacksNeed || c.Waits || c.Kind != next[0].Kind {
			w.t.Fatalf("the attempt %v must not have %+v", next, c)
		}
		c.attempts++
		w.attempt = append(w.attempt, c)
	}
	w.began = w.now
}

func (w *changeWorld) fill() {
	phase := Filling
	var takes time.Duration
	var failing *simulatedChange
	for _, c := range w.attempt {
		takes = max(takes, c.takes)
		if c.stalls {
			phase = Stalled
		}
		if c.fails {
			failing = c
		}
	}
	interrupts := w.machine.Interrupts(w.now, phase)
	w.checkInterruption(interrupts, phase)
	switch {
	case interrupts:
		for _, c := range w.attempt {
			c.overtaken++
		}
		w.machine.End(w.now, Interrupted)
	case phase == Stalled || w.now.Sub(w.began) < takes:
		return
	case failing != nil:
		if pause := w.machine.End(w.now, failing.ending); pause < time.Second {
			w.t.Fatalf("a failure is retried after %s", pause)
		}
	default:
		w.machine.End(w.now, Finished)
		for _, c := range w.attempt {
			w.remove(c)
		}
	}
	w.attempt = nil
}

func (w *changeWorld) checkInterruption(interrupts bool, phase Phase) {
	first := w.attempt[0]
	isUnwanted := slices.ContainsFunc(w.attempt, func(c *simulatedChange) bool { return !w.isPending(c) })
	isUrgent := func(c *simulatedChange) bool {
		outranks := slices.ContainsFunc(w.attempt, func(running *simulatedChange) bool { return c.Priority > running.Priority })
		return c.attempts == 0 && !c.Waits && c.Priority >= Requested && outranks && first.Kind != Withdrawal
	}
	isRival := func(c *simulatedChange) bool { return c.Priority > Background && !slices.Contains(w.attempt, c) }
	must := isUnwanted || slices.ContainsFunc(w.pending, isUrgent)
	hadItsTime := w.now.Sub(w.began) >= time.Second<<min(first.overtaken, 20)
	may := must || phase == Stalled || hadItsTime && slices.ContainsFunc(w.pending, isRival)
	if must && !interrupts || interrupts && !may {
		w.t.Fatalf("after %s, the attempt with %+v is interrupted: %t", w.now.Sub(w.began), first, interrupts)
	}
}

// applies steps until a change runs, and fails if that takes too long. each is called before each step.
func (w *changeWorld) applies(c *simulatedChange, limit time.Duration, each func()) {
	w.t.Helper()
	for deadline := w.now.Add(limit); w.isPending(c); w.step() {
		if w.now.After(deadline) {
			w.t.Fatalf("after %s, %+v has not been applied", limit, c)
		}
		each()
	}
}

func (w *changeWorld) wantAny(rnd *rand.Rand) {
	kinds := []struct {
		kind     ChangeKind
		priority Priority
	}{{Withdrawal, Background}, {Adoption, Repair}, {Import, Ordinary}, {Edit, Requested}, {Edit, Ordinary}, {Heal, Background}}
	k := kinds[rnd.IntN(len(kinds))]
	c := w.want(k.kind, k.priority, 0)
	c.fails = rnd.IntN(5) == 0
	c.ending = []Ending{Finished, Unreachable}[rnd.IntN(2)]
	if c.Kind == Withdrawal {
		return
	}
	c.takes = changeTick << rnd.IntN(7)
	c.stalls = rnd.IntN(8) == 0
	c.Waits = c.Kind != Import && rnd.IntN(8) == 0
	if input := w.pending[rnd.IntN(len(w.pending))]; c.Kind == Import && input.Kind == Import && input != c {
		c.Needs = append(slices.Clone(input.Needs), input.ChangeID)
	}
}

func TestChangesInAnyOrder(t *testing.T) {
	for seed := range uint64(100) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 0))
			w := newChangeWorld(t)
			for range 200 {
				switch n := rnd.IntN(100); {
				case n < 10:
					w.wantAny(rnd)
				case n < 13 && len(w.pending) > 0:
					w.remove(w.pending[rnd.IntN(len(w.pending))])
				case n == 13:
					w.crash()
				}
				w.step()
			}
			for _, c := range w.pending {
				c.stalls = false
				c.Waits = false
			}
			for _, c := range slices.Clone(w.pending) { // a failure stops only what needs it
				if !c.fails && len(c.Needs) == 0 {
					w.applies(c, time.Hour, func() {})
				}
			}
			for _, c := range w.pending {
				c.fails = false
			}
			for len(w.pending) > 0 {
				w.applies(w.pending[0], time.Hour, func() {})
			}
		})
	}
}

func TestAStreamOfChangesStarvesNoLargeFill(t *testing.T) {
	w := newChangeWorld(t)
	large := w.want(Import, Ordinary, time.Minute)
	w.step()
	w.applies(large, 3*time.Minute, func() { w.want(Import, Ordinary, 0) })
	if large.overtaken != 6 { // after 1, 2, 4, 8, 16 and 32 seconds
		t.Errorf("it was overtaken %d times", large.overtaken)
	}
}

func TestAStalledFillDelaysNoChange(t *testing.T) {
	w := newChangeWorld(t)
	w.want(Import, Ordinary, 0).stalls = true
	for range 40 {
		w.step()
		w.applies(w.want(Import, Ordinary, 0), time.Second, func() {})
	}
}

func TestAnEndlessFillStopsNoChangeThatItHasOvertaken(t *testing.T) {
	w := newChangeWorld(t)
	healthy := w.want(Import, Ordinary, 3*time.Second)
	w.step()
	w.want(Import, Ordinary, 1000*time.Hour)
	w.applies(healthy, time.Minute, func() {})
}

func TestRetriesOfAFailingChangeSeldomRestartALargeFill(t *testing.T) {
	w := newChangeWorld(t)
	failing := w.want(Import, Ordinary, 0)
	failing.fails = true
	for failing.attempts < 10 || w.attempt != nil { // until its longest pause begins
		w.step()
	}
	large := w.want(Edit, Requested, 8*time.Minute)
	w.applies(large, 2*time.Hour, func() {})
	if large.overtaken != 1 {
		t.Errorf("it was overtaken %d times", large.overtaken)
	}
}
