package updaters

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/engine"
)

type pendingTimer struct {
	Key   string
	Timer time.Time
}

// timersOfNumber returns the timers that record n of pendingTimers leaves. Its keys are so long that the packed ones do
// not fit into a reader's memory at once. Some have so many timers that most of them are in the index.
func timersOfNumber(n int64) (all []pendingTimer) {
	key := fmt.Sprintf("%05d%s", n*7%pendingKeys, strings.Repeat("x", 1800))
	count := 1
	if n%2000 == 0 {
		count = 50
	}
	for i := range count {
		all = append(all, pendingTimer{key, origin.Add(time.Duration(20+i) * time.Second).UTC()})
	}
	return all
}

const pendingKeys = 12_000

// pendingTimers gives the keys of its first batch rows, and packs those of the others. Its last records cancel the timers
// of every hundredth key.
func pendingTimers(opts ...engine.PipelineOption) *engine.Pipeline {
	type keyed = engine.Keyed[string, int64, int64]
	timersOf := func(n int64) []pendingTimer {
		if n >= pendingKeys {
			n = (n-pendingKeys)*100 + 1
		}
		return timersOfNumber(n)
	}
	p := engine.New("test", append(opts, engine.WithBatching(engine.Batching{MaxRecords: pendingKeys / 3}))...)
	timeOf := func(n int64) time.Time { return origin.Add(time.Duration(n) * time.Millisecond) }
	keyOf := func(n int64) string { return timersOf(n)[0].Key }
	byKey := engine.GroupBy(numbersAt(p, pendingKeys+pendingKeys/100, timeOf), keyOf, "key")
	engine.UpdateByKey(byKey, "held", func(k *keyed, n int64) error {
		for _, pending := range timersOf(n) {
			if n < pendingKeys {
				k.SetTimer(pending.Timer)
			} else {
				k.CancelTimer(pending.Timer)
			}
		}
		return nil
	}, engine.OnTimer(func(*keyed, time.Time) error { return nil }))
	return p
}

func TestQueryListsPendingTimers(t *testing.T) {
	var want []pendingTimer
	for n := range int64(pendingKeys) {
		if n%100 != 1 {
			want = append(want, timersOfNumber(n)...)
		}
	}
	slices.SortStableFunc(want, func(a, b pendingTimer) int { return strings.Compare(a.Key, b.Key) })

	for name, opts := range map[string][]engine.PipelineOption{"one process": nil, "cluster": inCluster(t)} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			run(t, pendingTimers(opts...), dir, false)
			query := func(keys ...string) (rows []pendingTimer) {
				var out, errs strings.Builder
				args := append([]string{"query", "--data", dir, "--format", "json", "held.timers"}, keys...)
				if code := cli.Execute(t.Context(), args, &out, &errs, pendingTimers(opts...)); code != 0 {
					t.Fatalf("exit status %d: %s", code, &errs)
				}
				must(0, json.Unmarshal([]byte(out.String()), &rows))
				return rows
			}
			expect(t, "all timers", query(), want)
			ofOneKey := timersOfNumber(6000)
			expect(t, "the timers of one key", query(ofOneKey[0].Key), ofOneKey)
		})
	}
}
