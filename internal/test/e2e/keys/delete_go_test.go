package keys_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/window"
)

func orderAt(customer string, after time.Duration) order {
	o := orderOf(customer, 1)
	o.At = origin.Add(after)
	return o
}

// reminders counts the timers that fire, by the first four letters of their keys.
func reminders(inTimeOrder bool) func(engine.Stream[order]) {
	update := engine.UpdateByKey[string, int64, order, string]
	if inTimeOrder {
		update = engine.UpdateInTimeOrder[string, int64, order, string]
	}
	return func(orders engine.Stream[order]) {
		_, fired := update(engine.GroupBy(orders, customerOf, "customer"), "accounts", book, remind)
		engine.Aggregate(engine.GroupBy(fired, func(key string) string { return key[:4] }), "fired", agg.Count[string]("n"))
	}
}

// crowd is enough keys that shards pack their timers.
const crowd = 2000

// fillAccounts gives accounts to a crowd that stays, and to one whose keys it returns. The first of those has many
// timers, and in time order a waiting record.
func fillAccounts(j *e2e.Job) (leaving [][]string) {
	var orders []order
	for i := range 300 {
		orders = append(orders, orderAt("gone-0", time.Duration(i)*time.Second))
	}
	appendOrders(j, orders...)
	j.Run(0)
	orders = nil
	for i := range crowd {
		leaving = append(leaving, []string{fmt.Sprint("gone-", i)})
		orders = append(orders, orderAt(leaving[i][0], 20*time.Minute), orderAt(fmt.Sprint("stay-", i), 20*time.Minute))
	}
	appendOrders(j, append(orders, orderAt("gone-0", 30*time.Minute))...)
	j.Run(0)
	return leaving
}

func wantOnlyTheOthersToFire(j *e2e.Job) {
	j.T.Helper()
	if n := len(j.Rows("accounts.timers")); n != crowd {
		j.T.Errorf("%d timers are pending, want %d", n, crowd)
	}
	j.Run(0, "--drain")
	j.Holds("fired", fmt.Sprint("stay,", crowd))
	wantNoTrace(j, "gone-")
	verify(j)
}

func converting(conversions ...engine.Conversion) engine.PipelineOption {
	return engine.WithMigration(engine.Migration{Name: "correction", Convert: conversions})
}

func doubleOrDelete(key string, balance int64) (int64, bool, error) {
	return 2 * balance, !strings.HasPrefix(key, "gone"), nil
}

func TestAnUpdaterLosesTheTimersOfItsDeletedKeys(t *testing.T) {
	t.Parallel()
	for name, inTimeOrder := range map[string]bool{"by arrival": false, "in time order": true} {
		t.Run("request "+name, func(t *testing.T) {
			t.Parallel()
			j, edit := goJob(t, 0)
			edit(reminders(inTimeOrder))
			leaving := fillAccounts(j)
			target := admin.Target{Pipeline: j.Pipelines[0], DataDir: j.Data, Timeout: e2e.Patience}
			stopped := must(admin.DeleteKeys(t.Context(), target, "accounts", leaving[:10]...))
			target.Running = must(engine.Start(t.Context(), target.Pipeline, engine.Options{DataDir: j.Data}))
			running := must(admin.DeleteKeys(t.Context(), target, "accounts", leaving...))
			target.Running.Drain()
			if err := target.Running.Wait(); err != nil || running.Txid <= stopped.Txid || len(running.Absent) != 10 {
				t.Errorf("%v, after %+v and %+v", err, stopped, running)
			}
			wantOnlyTheOthersToFire(j)
		})
		t.Run("conversion "+name, func(t *testing.T) {
			t.Parallel()
			j, edit := goJob(t, 0)
			edit(reminders(inTimeOrder))
			fillAccounts(j)
			edit(reminders(inTimeOrder), converting(engine.ConvertKeyed("accounts", doubleOrDelete)))
			j.Run(0)
			if rows := j.Rows("accounts"); len(rows) != crowd || rows[0] != "stay-0,2" {
				t.Errorf("%d accounts, the first is %q", len(rows), rows[0])
			}
			wantOnlyTheOthersToFire(j)
		})
	}
}

func TestAConversionDeletesVersionsAndExpiryTimes(t *testing.T) {
	t.Parallel()
	j, edit := goJob(t, time.Hour)
	build := func(orders engine.Stream[order]) {
		engine.Latest(orders, "versions", customerOf, "who").History(time.Hour)
		engine.Aggregate(engine.GroupBy(orders, customerOf), "recent", folded).TTL(time.Second)
		engine.Aggregate(engine.GroupByWindow(orders, window.Tumbling(time.Hour), func(order) bool { return true }, "all"), "hourly", folded)
	}
	edit(build)
	for i := range 300 {
		at := time.Duration(i) * 2 * time.Second
		appendOrders(j, orderAt("gone", at), orderAt("stay", at))
	}
	j.Run(0)

	onlyRecent := func(_ string, o order) (order, bool, error) { return o, o.At.After(origin), nil }
	byNumber := func(_, total int64) (int64, bool, error) { return total, true, nil }
	for text, conversion := range map[string]engine.Conversion{
		"deletes an earlier version": engine.ConvertKeyed("versions", onlyRecent),
		"takes the key int64":        engine.ConvertKeyed("recent", byNumber),
		"use Convert instead":        engine.ConvertKeyed("hourly", doubleOrDelete),
		"folds its stored input":     engine.ConvertKeyed("recent", doubleOrDelete),
	} {
		edit(build, converting(conversion))
		j.RefusesRead(text, j.RunArgs("--until", "caught-up")...)
	}

	rename := func(key string, o order) (order, bool, error) {
		o.Item = "of " + key
		return o, key != "gone", nil
	}
	ofTotals := engine.ConvertKeyed("recent", doubleOrDelete)
	ofInput := engine.Convert("recent", func(o order) (order, error) {
		o.Amount *= 2
		return o, nil
	})
	edit(build, converting(engine.ConvertKeyed("versions", rename), ofTotals, ofInput))
	j.Run(0)
	j.Holds("recent", "stay,2")
	j.Tells(j.Rows("versions")[0], "of stay")
	wantNoTrace(j, "gone")
	appendOrders(j, orderAt("late", 5*time.Hour))
	j.Run(0)
	j.Holds("recent", "late,1")
}

func TestAnUpdaterContinuesFromImportedValues(t *testing.T) {
	t.Parallel()
	type basket struct {
		Total int64
		Items map[string]int
	}
	j, edit := goJob(t, 0)
	edit(func(orders engine.Stream[order]) {
		add := func(k *engine.Keyed[string, basket, string], o order) error {
			b, _ := k.Value()
			b.Total += o.Amount
			b.Items[o.Item]++
			k.Set(b)
			return nil
		}
		baskets, _ := engine.UpdateByKey(engine.GroupBy(orders, customerOf, "customer"), "baskets", add)
		engine.AggregateAllRows(engine.FromTable(baskets), "overall", engine.Sum("total", func(b basket) int64 { return b.Total }))
	}, engine.PureFunctions)
	appendOrders(j, orderOf("ann", 1))
	j.Put("rows.jsonl", `{"customer":"ann","total":100,"items":{"item 1":2}}`+"\n"+`{"customer":"bob","total":7,"items":{}}`)
	j.Must(0, "state", "import", "baskets", filepath.Join(j.Dir, "rows.jsonl"), "--from", "start", "--yes")
	j.Run(0)
	stateDelete(j, 0, "baskets", "bob")
	verify(j)
	for range 2 {
		j.Holds("baskets", `ann,101,"{""item 1"":3}"`)
		j.Holds("overall", "true,101")
		j.Succeeds("migrate", "--rebuild", "all")
	}
}
