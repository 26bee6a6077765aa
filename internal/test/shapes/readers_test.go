package shapes

import (
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
)

// readBy stores a W in a custom aggregate and in a built-in one, and adds a step that reads one of them.
func readBy[W any](read func(in engine.Stream[payment], folded, listed *engine.State[bool]) engine.Stream[string]) program {
	keep := agg.Fold("a", func() (a account[W]) { return a }, func(a account[W], _ payment) account[W] { return a })
	list := agg.Fields(func(a *struct{ All agg.Collect[W] }, _ payment) { a.All.Add(*new(W)) })
	return func(_ *service, in engine.Stream[payment]) []engine.Stream[string] {
		folded := engine.AggregateAll(in, "folded", keep)
		listed := engine.AggregateAll(in, "listed", list)
		return []engine.Stream[string]{read(in, folded, listed)}
	}
}

func TestRenameMustReachTheReadingSteps(t *testing.T) {
	type (
		before struct{ Balance, Unread int }
		after  struct{ Cents, Unread int }
		reader struct{ Balance, Own int }

		input  = engine.Stream[payment]
		state  = *engine.State[bool]
		output = engine.Stream[string]
	)
	all := func(payment) bool { return true }
	for name, read := range map[string]func(input, state, state) output{
		"Updates": func(_ input, folded, _ state) output { return anyText(engine.Updates[account[reader]](folded)) },
		"FromState": func(_ input, _, listed state) output {
			return anyText(engine.NewValues(engine.FromState[[]reader](listed)))
		},
		"StateQuery": func(in input, _, listed state) output {
			return engine.StateQuery(in, listed, all, func(payment, *struct{ All agg.Collect[reader] }) string { return "row" })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newService(t, 4)
			s.run(readBy[before](read))
			s.run(readBy[before](read))
			rebuild := engine.WithMigration(engine.Migration{Name: "edit", Rebuild: []string{"folded", "listed"}})
			expectText(t, s.refusal(readBy[after](read)), "Balance is removed, but type")
			expectText(t, s.refusal(readBy[after](read), rebuild), "Balance is removed, but type", "make the same edit")
		})
	}
}

func TestReaderOfAccumulatorsMustHaveTheStoredNames(t *testing.T) {
	t.Parallel()
	type (
		stored  struct{ Cents, Unread int }
		part    struct{ Cents int }
		renamed struct{ Balance, Unread int }
	)
	s := newService(t, 4)
	build := readBy[stored](func(in engine.Stream[payment], _, _ *engine.State[bool]) engine.Stream[string] {
		return anyText(in)
	})
	h := start(t, s.pipeline(build), engine.Options{DataDir: s.dir})
	if _, err := engine.NewReader[bool, struct{ All agg.Collect[part] }](h, "listed"); err != nil {
		t.Error(err)
	}
	_, err := engine.NewReader[bool, struct{ All agg.Collect[renamed] }](h, "listed")
	expectText(t, fmt.Sprint(err), "Balance, which the state does not have")
}

func anyText[T any](s engine.Stream[T]) engine.Stream[string] {
	return engine.Map(s, func(T) string { return "row" })
}
