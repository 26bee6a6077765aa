package lifecycle

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// healingWorld runs a Healing against operators whose timeout is a second.
type healingWorld struct {
	t       *testing.T
	machine Healing
	now     time.Time
	needs   map[string]time.Duration // the suspended operators, and how long their fills take

	// These are what the process has seen since it started.
	exempt    map[string]bool // its next try must not wait
	healed    map[string]time.Time
	restUntil time.Time

	healings int
	wasted   time.Duration
}

const endlessFill = 1000 * time.Hour

func newHealingWorld(t *testing.T) *healingWorld {
	w := &healingWorld{t: t, now: time.Unix(1e9, 0), needs: map[string]time.Duration{}}
	w.restart()
	return w
}

func (w *healingWorld) restart() {
	w.machine = Healing{}
	w.healed = map[string]time.Time{}
	w.restUntil = time.Time{}
	w.exemptAll()
}

func (w *healingWorld) exemptAll() {
	w.exempt = map[string]bool{}
	for name := range w.needs {
		w.exempt[name] = true
	}
}

func (w *healingWorld) observe() []Relapse {
	return w.machine.Observe(w.now, slices.Sorted(maps.Keys(w.needs)))
}

// set suspends an operator, or changes the rows of one that is suspended.
func (w *healingWorld) set(name string, needs time.Duration) {
	w.observe()
	_, wasSuspended := w.needs[name]
	w.needs[name] = needs
	relapses := !wasSuspended && w.now.Sub(w.healed[name]) <= relapseWindow
	if got := w.observe(); (len(got) > 0) != relapses {
		w.t.Fatalf("%s has the relapses %v, and had healed %s ago", name, got, w.now.Sub(w.healed[name]))
	}
	if !wasSuspended && !relapses {
		w.exempt[name] = true
	}
}

// tick runs the try that is due, or lets a second pass.
func (w *healingWorld) tick(yields bool) {
	w.observe()
	try, due := w.machine.Begin(w.now)
	needs, suspended := w.needs[try.Operator]
	switch {
	case !due && len(w.exempt) > 0:
		w.t.Fatalf("no try begins for %v", w.exempt)
	case !due:
		w.now = w.now.Add(time.Second)
		return
	case !suspended:
		w.t.Fatalf("%s is filled, but is not suspended", try.Operator)
	case !w.exempt[try.Operator] && w.now.Before(w.restUntil):
		w.t.Fatalf("%s is tried %s too early", try.Operator, w.restUntil.Sub(w.now))
	case yields:
		w.machine.End(w.now, TryYielded)
		return
	}
	delete(w.exempt, try.Operator)
	took := min(needs, time.Duration(try.Patience)*time.Second)
	w.now = w.now.Add(took)
	if took < needs {
		w.machine.End(w.now, TryTimedOut)
		w.restUntil = w.now.Add(9 * took)
		w.wasted += took
		return
	}
	w.machine.End(w.now, TryHealed)
	delete(w.needs, try.Operator)
	w.healed[try.Operator] = w.now
	w.healings++
}

func TestHealingSimulation(t *testing.T) {
	for seed := range uint64(200) {
		rnd, w := rand.New(rand.NewPCG(seed, 0)), newHealingWorld(t)
		for range 200 {
			name := string(rune('a' + rnd.IntN(3)))
			switch rnd.IntN(30) {
			case 0, 1:
				w.set(name, endlessFill)
			case 2, 3:
				w.set(name, time.Duration(1+rnd.IntN(20))*time.Second)
			case 4:
				w.restart()
			case 5:
				w.observe()
				w.machine.Hurry(w.now)
				w.exemptAll()
			case 6: // an edit removes a suspended view
				if _, suspended := w.needs[name]; suspended {
					delete(w.needs, name)
					delete(w.exempt, name)
					delete(w.healed, name)
				}
			default:
				w.tick(rnd.IntN(10) == 0)
			}
		}
		for name := range w.needs { // the causes are gone, but the views are large
			w.needs[name] = 20 * time.Second
		}
		for ticks := 0; len(w.needs) > 0; ticks++ {
			if ticks == 1e6 {
				t.Fatalf("seed %d: %v do not heal", seed, w.needs)
			}
			w.tick(false)
		}
	}
}

func TestHopelessViewsTakeATenthOfTheTimeAndStarveNoOther(t *testing.T) {
	w := newHealingWorld(t)
	began := w.now
	w.set("a", endlessFill)
	w.set("b", endlessFill)
	w.set("large", time.Minute)
	for w.now.Sub(began) < 10*time.Hour {
		w.tick(false)
	}
	const firstTries = 3 * time.Second
	if all := w.restUntil.Sub(began); w.wasted > all/10+firstTries || w.healings != 1 {
		t.Errorf("failed tries have taken %s of %s, and %d views have healed", w.wasted, all, w.healings)
	}
}

func TestRelapsesHealOnceAnHourInTheEnd(t *testing.T) {
	w := newHealingWorld(t)
	for began := w.now; w.now.Sub(began) < 10*time.Hour; w.tick(false) {
		w.set("a", time.Second)
	}
	if w.healings < 10 || w.healings > 20 {
		t.Errorf("%d healings in ten hours", w.healings)
	}
}
