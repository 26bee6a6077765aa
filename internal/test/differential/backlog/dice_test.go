package backlog

import (
	"maps"
	"math/rand/v2"
	"slices"
)

// dice makes the random choices of a case, and notes the options among them.
type dice struct {
	r *rand.Rand
	// drawn has each option that the case was offered, and whether it has taken it.
	drawn options
}

func newDice(seed, stream uint64) dice {
	return dice{r: rand.New(rand.NewPCG(seed, stream)), drawn: options{}}
}

// sometimes takes an option in one of n cases.
func (d dice) sometimes(n int, option string) bool {
	taken := d.r.IntN(n) == 0
	d.drawn.note(option, taken)
	return taken
}

// oneOf takes one of the values of a setting.
func (d dice) oneOf(setting string, values ...string) string {
	taken := pick(d.r, values...)
	for _, v := range values {
		d.drawn.note(setting+": "+v, v == taken)
	}
	return taken
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// options says of each option whether it has been taken.
type options map[string]bool

func (o options) note(option string, taken bool) { o[option] = o[option] || taken }

func (o options) add(other options) {
	for option, taken := range other {
		o.note(option, taken)
	}
}

// list returns the options that have been taken, or the others.
func (o options) list(taken bool) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(o)), func(option string) bool { return o[option] != taken })
}
