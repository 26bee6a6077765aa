package enginetest_test

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sqlsink"
)

// failingTB keeps the failure of an assertion.
type failingTB struct {
	testing.TB
	failure string
}

func (f *failingTB) Errorf(format string, args ...any) { f.failure += fmt.Sprintf(format, args...) }

func (f *failingTB) Fatalf(format string, args ...any) {
	f.Errorf(format, args...)
	runtime.Goexit()
}

func expectFailure(t *testing.T, want string, assertion func(testing.TB)) {
	t.Helper()
	tb := &failingTB{TB: t}
	var wg sync.WaitGroup
	wg.Go(func() { assertion(tb) })
	wg.Wait()
	if !strings.Contains(tb.failure, want) {
		t.Errorf("the failure is\n%s\nwant\n%s", tb.failure, want)
	}
}

func pageOf(v view) string { return v.Page }

func viewsOf(p *engine.Pipeline, source string, opts ...engine.TimeOption) engine.Stream[view] {
	in := engine.From(p, source, file.Paths("/nowhere/*"), codec.JSON[view]())
	return in.EventTime(func(v view) time.Time { return v.At }, 0, opts...)
}

// byPage is a sink whose records have keys.
type byPage struct{ nowhere }

func (byPage) Encode(v view, r *sink.Record) error {
	r.Key = []byte(v.Page)
	r.Value = []byte(v.At.Format("15:04"))
	return nil
}

type device struct {
	Deadline time.Time
	Alerts   int64
}

type deviceKey = engine.Keyed[string, device, view]

// silences reports each key that has no record for five minutes. In a backlog, the next record cancels the timer first.
func silences() *engine.Pipeline { return silencesWith(false) }

func silencesWith(timeOrder bool) *engine.Pipeline {
	p := engine.New("silences")
	onPing := func(k *deviceKey, v view) error {
		d, _ := k.Value()
		k.CancelTimer(d.Deadline)
		d.Deadline = v.At.Add(5 * time.Minute)
		k.SetTimer(d.Deadline)
		k.Set(d)
		return nil
	}
	onSilence := func(k *deviceKey, at time.Time) error {
		d, _ := k.Value()
		k.Set(device{Alerts: d.Alerts + 1})
		k.Emit(view{k.Key(), at})
		return nil
	}
	byDevice := engine.GroupBy(viewsOf(p, "pings"), pageOf)
	update := engine.UpdateByKey[string, device, view, view]
	if timeOrder {
		update = engine.UpdateInTimeOrder[string, device, view, view]
	}
	_, alerts := update(byDevice, "devices", onPing, engine.OnTimer(onSilence))
	engine.To(alerts, "alerts", byPage{})
	enginetest.Watch(engine.Map(alerts, pageOf), "silent")
	return p
}

func silentTwice() []enginetest.Input {
	return []enginetest.Input{
		{"pings": {viewAt("c", at(0, 0)), viewAt("b", at(0, 0)), viewAt("a", at(10, 0))}},
		{"pings": {viewAt("a", at(11, 0))}},
		{"pings": {viewAt("c", at(20, 0)), viewAt("b", at(20, 0))}},
		enginetest.AdvanceTo(at(30, 0)),
	}
}

func TestBacklogNamesTheFirstKeyOfEachResult(t *testing.T) {
	const want = `with all records in one batch, the results differ from those of the test's batches:
  sink alerts, key b: record 1: 00:25 instead of 00:05
  state devices, key b: deadline=null alerts=1 instead of deadline=null alerts=2
  stream silent: missing "`
	expectFailure(t, want, func(tb testing.TB) { enginetest.Backlog(tb, silences, silentTwice()...) })
}

func TestBacklogAcceptsAnUpdaterInTimeOrder(t *testing.T) {
	build := func() *engine.Pipeline { return silencesWith(true) }
	enginetest.Backlog(t, build, silentTwice()...)

	r := enginetest.Run(t, build(), silentTwice()[:3]...) // each key has a record that still waits
	want := map[string][]time.Time{"a": {at(15, 0)}}
	if got := enginetest.Timers[string](r, "devices"); !reflect.DeepEqual(got, want) {
		t.Errorf("the timers are %v, want %v", got, want)
	}
}

func TestBacklogAcceptsWindows(t *testing.T) {
	first := enginetest.Input{"views": {viewAt("a", at(0, 5)), "no JSON"}, "views/1": {viewAt("b", at(0, 7))}}
	second := enginetest.Input{"views": {viewAt("a", at(1, 5)), viewAt("b", at(1, 0)), viewAt("a", at(3, 0))}}
	enginetest.Backlog(t, views, first, enginetest.AdvanceTo(at(1, 0)), second, enginetest.AdvanceTo(at(9, 0)))
	enginetest.Backlog(t, views, first, second.Idle("views/1"))
	enginetest.Backlog(t, views, second, enginetest.Input{"views/1": nil}) // no window closes
	expectFailure(t, "its input has no records", func(tb testing.TB) { enginetest.Backlog(tb, views, enginetest.Input{}) })
}

func TestBacklogAndLateRecords(t *testing.T) {
	expectFailure(t, "the test has late or future rows", func(tb testing.TB) {
		enginetest.Backlog(tb, views, viewsInput()...)
	})
	expectFailure(t, `rejected rows: unexpected late row {"page":"b"`, func(tb testing.TB) {
		enginetest.Backlog(tb, views, enginetest.Input{"views": {viewAt("a", at(5, 0)), viewAt("b", at(0, 0))}})
	})
}

func TestBacklogReadsEachSourceAhead(t *testing.T) {
	build := func() *engine.Pipeline {
		p := engine.New("lookup")
		pages := engine.Latest(viewsOf(p, "pages"), "known", pageOf, "key")
		found := engine.Lookup(viewsOf(p, "views"), pages, pageOf, func(_ view, page *view) bool { return page != nil })
		enginetest.Watch(engine.TryMap(found, func(_ *engine.Batch, found bool) (bool, error) {
			if !found {
				return false, errors.New("the page is unknown")
			}
			return true, nil
		}), "found")
		return p
	}
	expectFailure(t, "with views read before all other input, the pipeline stops: ", func(tb testing.TB) {
		enginetest.Backlog(tb, build, enginetest.Input{"pages": {viewAt("a", at(0, 0))}, "views": {viewAt("a", at(1, 0))}})
	})
}

func TestBacklogComparesTheFinalRowsOfUpserts(t *testing.T) {
	build := func() *engine.Pipeline {
		p := engine.New("upserts")
		last := engine.FromTable(engine.Latest(viewsOf(p, "views"), "last", pageOf, "key"))
		engine.UpsertTo(last, "copy", upsertedByPage{})
		return p
	}
	early := viewAt("a", at(0, 0))
	later := viewAt("a", at(1, 0))
	enginetest.Backlog(t, build, enginetest.Input{"views": {early, later}})
	expectFailure(t, "sink copy, key a: ", func(tb testing.TB) {
		enginetest.Backlog(tb, build, enginetest.Input{"views/1": {early}}, enginetest.Input{"views": {later}})
	})
}

func TestBacklogComparesTheFinalRowsOfKeyedTables(t *testing.T) {
	build := func() *engine.Pipeline {
		p := engine.New("tables")
		table := sqlsink.SQLite[view]("unused.db", "last", "page", "at").Key("page")
		engine.To(viewsOf(p, "views"), "copy", table.Remove(func(v view) bool { return v.At.Minute() > 0 }))
		return p
	}
	written := viewAt("a", at(0, 0))
	removed := viewAt("a", at(1, 0))
	enginetest.Backlog(t, build, enginetest.Input{"views": {written, removed}})
	expectFailure(t, `sink copy, key a: unexpected {"page":"a"`, func(tb testing.TB) {
		enginetest.Backlog(tb, build, enginetest.Input{"views/1": {written}}, enginetest.Input{"views": {removed}})
	})
}

type upsertedByPage struct{ byPage }

func (upsertedByPage) DeleteEncoder() (func(view, *sink.Record) error, error) {
	return func(v view, r *sink.Record) error {
		r.Key = []byte(v.Page)
		return nil
	}, nil
}

func TestBacklogComparesPendingTimers(t *testing.T) {
	build := func() *engine.Pipeline {
		p := engine.New("reminders")
		engine.UpdateByKey(engine.GroupBy(viewsOf(p, "pings"), pageOf), "devices", func(k *deviceKey, _ view) error {
			k.SetTimer(k.BatchTime().Add(time.Hour))
			return nil
		}, engine.OnTimerByBatch(func(*deviceKey, time.Time) error { return nil }))
		return p
	}
	expectFailure(t, "timers of devices, key a: missing 2026-01-01T01:00:00Z", func(tb testing.TB) {
		ping := enginetest.Input{"pings": {viewAt("a", at(0, 0))}}
		enginetest.Backlog(tb, build, ping, ping)
	})
}

func TestTimers(t *testing.T) {
	r := enginetest.Run(t, silences(), silentTwice()...)
	for txid, want := range map[batch.Txid]map[string][]time.Time{
		0: {},
		1: {"a": {at(15, 0)}, "b": {at(5, 0)}, "c": {at(5, 0)}},
		2: {"a": {at(16, 0)}},
		4: {},
	} {
		if got := enginetest.Timers[string](r.At(txid), "devices"); !reflect.DeepEqual(got, want) {
			t.Errorf("after batch %d, the timers are %v, want %v", txid, got, want)
		}
	}
	expectFailure(t, `the pipeline has no updater "silent"`, func(tb testing.TB) {
		enginetest.Timers[string](enginetest.Run(tb, silences()), "silent")
	})
	expectFailure(t, "the timers of devices: ", func(tb testing.TB) {
		enginetest.Timers[int64](enginetest.Run(tb, silences(), silentTwice()[0]), "devices")
	})
}
