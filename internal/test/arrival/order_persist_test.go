package arrival

import (
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

// persisted passes events through a persist, which ends each of its calls with the number 99.
func persisted(s events) events {
	forward := func(_ *engine.Batch, values []event, _ *engine.KV[int64, bool], emit func(event)) error {
		for _, e := range values {
			emit(e)
		}
		emit(event{N: 99})
		return nil
	}
	return engine.PartitionPersistEmit(s, "persisted", forward)
}

func TestPersistsAndBranches(t *testing.T) {
	branched := evenThrough(call)
	for name, c := range map[string]struct {
		path func(events) events
		want string
	}{
		"branches before": {
			func(s events) events { return persisted(branched(s)) },
			"[0 1 2 99 3 4 5 99]",
		},
		"gathered branches before": {
			func(s events) events { return persisted(branched(s).Global()) },
			"[0 1 2 3 4 5 99]",
		},
		"branches after": {
			func(s events) events { return branched(persisted(s)) },
			"[0 1 2 99 3 4 5 99]",
		},
	} {
		t.Run(name, func(t *testing.T) {
			pl := compile(func(s events) { engine.To(c.path(s), "sink", target{keyed: true}) })
			steps := backlog(6, oneAccount)[:1]
			records := steps[0].Records[eventsPartition]
			second := eventsPartition
			second.Number = 1
			steps[0].Records = map[batch.Partition][]batch.Record{eventsPartition: records[:3], second: records[3:]}
			in := must(scripted.NewScript(pl, "order", nil, steps)).Input()
			all, _ := runOnce(t, pl, in, scripted.Circumstances{Procs: 2, Pending: 2, Check: true})
			if got := fmt.Sprint(all["sink/0"]); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}
