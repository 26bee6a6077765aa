package arrival

import (
	"fmt"
	"testing"
	"time"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

// counted is an event with the number of its account's events so far.
type counted = engine.Framed[event, int64]

func countPerAccount(s events, name string) engine.Stream[counted] {
	return engine.Over[int64](engine.GroupBy(s, account), name, engine.Frame{}, engine.Count[event]("n"))
}

func throughOver(s events, name string) events {
	return engine.Map(countPerAccount(s, name), func(c counted) event { return c.Row })
}

// inTimeOrder writes the events to a sink in the order in which one key of an updater in time order gets them.
func inTimeOrder(s events) {
	forward := func(k *engine.Keyed[int64, bool, event], e event) error {
		k.Emit(event{N: e.N})
		return nil
	}
	_, all := engine.UpdateInTimeOrder(engine.GroupBy(s, func(event) int64 { return 0 }), "all", forward)
	engine.To(all, "sink", target{keyed: true})
}

// tiedEvents returns batches with the events 0 to 11, which have one time and are numbered by partition and offset.
// Partition 1 is read first.
func tiedEvents() []scripted.Step {
	var all []event
	for n := range int64(12) {
		all = append(all, event{N: n, Account: n % 3, At: start})
	}
	return []scripted.Step{
		sentTo(1, all[6:9]...), sentTo(0, all[:3]...), sentTo(1, all[9:]...), sentTo(0, all[3:6]...),
		{Watermark: scripted.Clock},
	}
}

func TestEqualTimesReachAnUpdaterByOffsetAfterOver(t *testing.T) {
	over := func(s events) events { return throughOver(s, "counts") }
	lookUp := func(in, s events) events {
		known := engine.Latest(in, "known", account).History(time.Hour)
		return engine.LookupAsOf(s, known, "waiting", account, func(e event, _ *event) event { return e })
	}
	for name, path := range map[string]func(events) events{
		"direct":               over,
		"twice":                func(s events) events { return throughOver(over(s), "again") },
		"half of the events":   evenThrough(over),
		"before an updater":    func(s events) events { return relay(over(s)) },
		"after an updater":     func(s events) events { return over(relay(s)) },
		"before a dedup":       func(s events) events { return engine.Dedup(over(s), "once", number) },
		"before a call":        func(s events) events { return call(over(s)) },
		"before an as-of join": func(s events) events { return lookUp(s, over(s)) },
		"after an as-of join":  func(s events) events { return over(lookUp(s, s)) },
	} {
		t.Run(name, func(t *testing.T) {
			pl := compile(func(s events) { inTimeOrder(path(s)) })
			live := tiedEvents()
			got := run(t, pl, live)["sink/0"]
			checkSequence(t, got, "%d", 12)
			backlog := []scripted.Step{together(live...), {Watermark: scripted.Clock}}
			checkSequence(t, run(t, pl, backlog)["sink/0"], "%d", 12)
		})
	}
}

// Over counts equal times in the order of their arrival, so a step that sorted its results by offset would end with a
// stale count.
func TestAnUpdaterInTimeOrderDoesNotReorderOtherReadersOfOver(t *testing.T) {
	pl := compile(func(s events) {
		counts := countPerAccount(s, "counts")
		inTimeOrder(engine.Map(counts, func(c counted) event { return c.Row }))
		totals := engine.Map(counts, func(c counted) event { return event{N: c.Value - 1, Account: c.Row.Account} })
		engine.To(totals, "totals", target{keyed: true})
	})
	got := run(t, pl, tiedEvents())
	for account := range 3 {
		checkSequence(t, got[fmt.Sprint("totals/", account)], "%d", 4)
	}
}
