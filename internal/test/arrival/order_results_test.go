package arrival

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan/roworder"
)

func oneAccount(int) int { return 0 }

func TestResultsOfAKeyKeepTheirOrderAcrossSources(t *testing.T) {
	count := func(k *engine.Keyed[int64, int64, event], _ event) error {
		n, _ := k.Value()
		k.Emit(event{N: n})
		k.Set(n + 1)
		return nil
	}
	for name, merge := range map[string]func(a, b events) events{
		"direct":             func(a, b events) events { return engine.Merge(a, b) },
		"one through a call": func(a, b events) events { return engine.Merge(call(a), b) },
		"deduplicated":       func(a, b events) events { return engine.Dedup(engine.Merge(a, b), "once", number) },
	} {
		t.Run(name, func(t *testing.T) {
			p := engine.New("order")
			from := func(id string) events { return engine.From(p, id, file.Paths("unused"), codec.JSON[event]()) }
			_, counts := engine.UpdateByKey(engine.GroupBy(merge(from("a"), from("b")), account), "counts", count)
			engine.To(counts, "sink", target{keyed: true})

			steps := backlog(10, oneAccount)[:1]
			records := steps[0].Records[eventsPartition]
			steps[0].Records = map[batch.Partition][]batch.Record{
				{Source: "a", Topic: "a", Number: 1}: records[:5],
				{Source: "b", Topic: "b"}:            records[5:],
			}
			got := run(t, must(p.Plan()), steps)
			checkSequence(t, got["sink/0"], "%d", 10)
		})
	}
}

func TestResultsOfATimerKeepTheirOrderBesideAJoin(t *testing.T) {
	type keyed = *engine.Keyed[int64, bool, event]
	setTimer := func(k keyed, e event) error {
		k.SetTimer(e.At.Add(time.Minute))
		return nil
	}
	fire := func(k keyed, _ time.Time) error {
		k.Emit(event{N: 2})
		k.Emit(event{N: 1})
		return nil
	}
	forward := func(k keyed, e event) error {
		k.Emit(e)
		return nil
	}
	pl := compile(func(s events) {
		g := engine.GroupBy(s, account)
		_, alerts := engine.UpdateInTimeOrder(g, "alerts", setTimer, engine.OnTimer(fire))
		pairs := engine.Join(s, s, time.Second, number, number, func(a, _ event) event { return a })
		_, all := engine.UpdateInTimeOrder(engine.GroupBy(engine.Merge(alerts, pairs), account), "all", forward)
		engine.To(all, "sink", target{keyed: true})
	})
	if got := fmt.Sprint(run(t, pl, backlog(1, oneAccount))["sink/0"]); got != "[0 2 1]" {
		t.Errorf("got %s, want [0 2 1]", got)
	}
}

func TestValidateNamesTheOrderAfterAJoin(t *testing.T) {
	pl := parse(t, "order.sql", fmt.Sprintf(sqlSink, "SELECT e.n, e.account FROM events e JOIN rates r ON r.n = e.n"))
	if got := fmt.Sprint(pl.Report.BatchDependent); !strings.Contains(got, "sink sink "+roworder.CauseTriggered) {
		t.Errorf("the exceptions are %s", got)
	}
}
