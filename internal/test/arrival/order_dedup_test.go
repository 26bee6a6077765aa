package arrival

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

const dedupInSQL = `
CREATE TABLE events (n bigint NOT NULL, account bigint NOT NULL, at timestamptz NOT NULL)
  WITH (connector = 'file', paths = 'unused', format = 'json', event_time = 'at', lateness = '1s',
        dedup.by = 'account', dedup.ttl = '1m');
CREATE TABLE sink WITH (connector = 'file', dir = 'unused_too') AS SELECT n FROM events;
`

const dedupInYAML = `
pipeline: order
sources:
  events:
    file: {paths: [unused]}
    decode: json
    types: {n: int, account: int, at: timestamp}
    time: {field: at, lateness: 1s}
streams:
  firsts: {from: events, steps: [{dedup: {by: [account], ttl: 1m}}]}
sinks:
  sink: {from: firsts, file: {dir: unused_too}, fields: [n]}
`

// eachDedup runs a test for a dedup by account with a TTL of a minute, in each language. passed returns the numbers of
// the events that pass.
func eachDedup(t *testing.T, test func(t *testing.T, passed func([]scripted.Step) []int)) {
	inGo := compile(func(s events) {
		engine.To(engine.Dedup(s, "firsts", account, engine.TTL(time.Minute)), "sink", target{})
	})
	for name, c := range map[string]struct {
		plan   *plan.Plan
		format string
	}{
		"SQL":  {parse(t, "order.sql", dedupInSQL), `{"n":%d}`},
		"YAML": {parse(t, "order.yaml", dedupInYAML), `{"n":%d}`},
		"Go":   {inGo, "%d"},
	} {
		t.Run(name, func(t *testing.T) {
			test(t, func(steps []scripted.Step) (numbers []int) {
				for _, record := range run(t, c.plan, steps)["sink/"] {
					var n int
					must(fmt.Sscanf(record, c.format, &n))
					numbers = append(numbers, n)
				}
				slices.Sort(numbers)
				return numbers
			})
		})
	}
}

// sentTo returns a batch with some events in one partition.
func sentTo(partition int32, all ...event) scripted.Step {
	var records []batch.Record
	for _, e := range all {
		records = append(records, batch.Record{Value: must(json.Marshal(e))})
	}
	p := eventsPartition
	p.Number = partition
	return scripted.Step{Records: map[batch.Partition][]batch.Record{p: records}}
}

// together returns one batch with the records of several.
func together(steps ...scripted.Step) scripted.Step {
	all := map[batch.Partition][]batch.Record{}
	for _, s := range steps {
		for p, records := range s.Records {
			all[p] = append(all[p], records...)
		}
	}
	return scripted.Step{Records: all}
}

func TestDedupPassesAnEarlierRecordOutsideItsTTL(t *testing.T) {
	at := func(n int64, seconds time.Duration) event { return event{N: n, At: start.Add(seconds * time.Second)} }
	live := []scripted.Step{
		sentTo(0, at(1, 310)),
		sentTo(1, at(2, 10)),
		sentTo(0, at(3, 310)), // a retry of each
		sentTo(1, at(4, 10)),
		sentTo(1, at(5, 69), at(6, 70), at(7, 251), at(8, 250)), // just within a TTL of another, and just outside
	}
	eachDedup(t, func(t *testing.T, passed func([]scripted.Step) []int) {
		for _, steps := range [][]scripted.Step{live, {together(live...)}} {
			if got, want := passed(steps), []int{1, 2, 6, 8}; !slices.Equal(got, want) {
				t.Errorf("in %d batches: got %v, want %v", len(steps), got, want)
			}
		}
	})
}

// So many times do not fit in the key's value.
func TestDedupRemembersManyTimesOfAKey(t *testing.T) {
	const times = 600
	var ahead, behind, retries []event
	var want []int
	for n := range int64(times) {
		e := event{N: n, At: start.Add(time.Duration(n) * time.Minute)}
		if n%2 == 0 {
			ahead = append(ahead, e)
		} else {
			behind = append(behind, e)
		}
		want = append(want, int(n))
		e.N += times
		retries = append(retries, e)
	}
	steps := []scripted.Step{
		sentTo(0, ahead...), sentTo(1, behind...), sentTo(2, retries[:times/2]...), sentTo(2, retries[times/2:]...),
		{Watermark: scripted.Clock},
	}
	eachDedup(t, func(t *testing.T, passed func([]scripted.Step) []int) {
		if got := passed(steps); !slices.Equal(got, want) {
			t.Errorf("got %v, want the numbers below %d", got, times)
		}
	})
}

func TestTheKeysOfADedupWithManyTimesCanBeListed(t *testing.T) {
	pl := compile(func(s events) {
		engine.To(engine.Dedup(s, "firsts", account, engine.TTL(time.Minute)), "sink", target{})
	})
	var all []event
	for n := range int64(400) {
		all = append(all, event{Account: n % 2, At: start.Add(time.Duration(n) * time.Minute)})
	}
	script := must(scripted.NewScript(pl, "order", nil, []scripted.Step{sentTo(0, all...)}))
	_, db := runOnce(t, script.Plan(pl), script.Input(), scripted.Circumstances{Procs: 1, Pending: 1})
	snap := must(db.Snapshot())
	defer snap.Close()
	var keys []int64
	err := query.Rows(t.Context(), snap, must(query.Schema(snap, "firsts")), nil, func(row []value.Value) error {
		keys = append(keys, row[0].Int())
		return nil
	})
	if err != nil || !slices.Equal(keys, []int64{0, 1}) {
		t.Errorf("the keys are %v, and the error is %v", keys, err)
	}
}
