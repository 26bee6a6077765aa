package backend

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/spec"
)

// startFile runs a pipeline file, whose input is in the given files.
func startFile(t *testing.T, name, text string, files map[string]string) *world {
	w, dir := &world{T: t, reg: prometheus.NewPedanticRegistry()}, t.TempDir()
	for file, content := range files {
		w.check(os.WriteFile(filepath.Join(dir, file), []byte(content), 0o600))
	}
	file, err := spec.Parse(name, []byte(text), spec.Options{Dir: dir})
	w.check(err)
	pl, err := file.Plan()
	w.check(err)
	w.start(engine.Wrap(pl))
	return w
}

// event is a record of a user at a time of 1 May 2024.
func event(user, at string) string {
	return fmt.Sprintf(`{"id": %q, "at": "2024-05-01T%s:00Z"}`+"\n", user, at)
}

// awaitWaits waits until the API lists exactly these messages, in any order and without the date.
func (w *world) awaitWaits(want ...string) {
	w.Helper()
	slices.Sort(want)
	var last []string
	w.await("the results wait", func() bool {
		var got []string
		for _, wait := range get[server.Waits](w, "waits").Waits {
			got = append(got, strings.ReplaceAll(wait.Message, "2024-05-01T", ""))
		}
		slices.Sort(got)
		if !slices.Equal(got, last) {
			w.Logf("waiting:\n%s", strings.Join(got, "\n"))
		}
		last = got
		return slices.Equal(got, want)
	})
}

const waitingSQL = `
CREATE TABLE orders (id text, at timestamptz)
  WITH (connector = 'file', paths = 'o?', format = 'json', event_time = 'at', lateness = '1m', idle = '24h');
CREATE TABLE payments (id text, at timestamptz)
  WITH (connector = 'file', paths = 'p', format = 'json', event_time = 'at', idle = '24h');
CREATE MATERIALIZED VIEW hourly AS SELECT window_start, count(*) AS n FROM orders, tumble(at, interval '1 hour') GROUP BY 1;
CREATE TABLE copy WITH (connector = 'file', dir = 'copy') AS SELECT * FROM hourly;
CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM orders;
CREATE MATERIALIZED VIEW visits AS SELECT id, began, count(*) AS n
  FROM (SELECT id, session_start(at, interval '5 minutes') OVER (PARTITION BY id) AS began FROM orders) s GROUP BY 1, 2;
CREATE TABLE unpaid WITH (connector = 'file', dir = 'unpaid') AS SELECT o.id FROM orders o
  LEFT JOIN payments p ON p.id = o.id AND p.at BETWEEN o.at AND o.at + interval '10 minutes' WHERE p.id IS NULL;
CREATE TABLE paid WITH (connector = 'file', dir = 'paid') AS SELECT o.id FROM orders o
  JOIN payments p ON p.id = o.id AND p.at BETWEEN o.at AND o.at + interval '20 minutes';
CREATE TABLE latest WITH (connector = 'file', dir = 'latest') AS SELECT o.id, p.at FROM orders o,
  LATERAL (SELECT at FROM payments p WHERE p.id = o.id AND p.at <= o.at ORDER BY p.at DESC LIMIT 1) p;
CREATE TABLE gaps WITH (connector = 'file', dir = 'gaps', emit = 'final') AS
  SELECT id, lag(at) OVER (PARTITION BY id ORDER BY at) AS before FROM orders;
`

func TestWaitsOfEachStepInSQL(t *testing.T) {
	t.Parallel()
	w := startFile(t, "shop.sql", waitingSQL, map[string]string{
		"o1": event("ann", "12:10"),
		"o2": event("bob", "09:00") + event("cy", "09:30"),
		"p":  event("bob", "09:05") + event("dan", "10:00"),
	})
	// Bob's session has closed and his order is paid, so the earliest timers stand for no result.
	const behind = " for orders/o2-0; the next is due at "
	const watermark = ", and the watermark is 09:29:00Z"
	w.awaitWaits(
		"view hourly, sink copy (GROUP BY): 2 open windows wait"+behind+"10:00:00Z"+watermark,
		"view visits (GROUP BY): 2 sessions wait"+behind+"09:35:00Z"+watermark,
		"sink unpaid (join of orders and payments): 2 unmatched rows wait"+behind+"09:40:00.001Z"+watermark,
		"sink gaps (window function): 2 rows wait"+behind+"09:30:00.001Z"+watermark,
		"sink latest (lookup by time): 1 row waits for payments/p-0; the next is due at 12:10:00.001Z, and the watermark is 10:00:00Z",
		"sink paid (join of orders and payments): rows wait for a match in the join, which has its result as soon as the other row arrives",
	)

	st := get[server.Status](w, "status")
	w.equal("readiness", st.Ready, true)
	w.equal("the notice", st.EventTimes[0].Notice, "orders/o2-0 holds the watermark back by 2h40m: its event time is "+
		"2024-05-01T09:30:00Z, while other partitions have reached 2024-05-01T12:10:00Z. The lateness is 1m")
	w.equal("the metric of the source", w.metric("tridentd_watermark_held_back_seconds", "orders"), 160*60)
	offsets := get[server.Offsets](w, "offsets")
	for i, want := range []server.PartitionTime{
		{Latest: time.Date(2024, 5, 1, 12, 10, 0, 0, time.UTC)},
		{Latest: time.Date(2024, 5, 1, 9, 30, 0, 0, time.UTC), HoldsWatermark: true},
	} {
		topic := st.Partitions[i].Topic
		w.equal("the status of "+topic, *st.Partitions[i].EventTime, want)
		w.equal("the offsets of "+topic, *offsets.Partitions[i].EventTime, want)
		w.equal("the metrics of "+topic, server.PartitionTime{
			Latest:         time.Unix(int64(w.metric("tridentd_partition_event_timestamp_seconds", topic)), 0).UTC(),
			Idle:           w.metric("tridentd_partition_idle", topic) != 0,
			HoldsWatermark: w.metric("tridentd_partition_holds_watermark", topic) == 1,
		}, want)
	}
}

func TestWaitsOfWindowsOverWindows(t *testing.T) {
	t.Parallel()
	const text = `
CREATE TABLE orders (id text, at timestamptz) WITH (connector = 'file', paths = 'o', format = 'json', event_time = 'at', idle = '24h');
CREATE VIEW hours AS SELECT window_start AS since, count(*) AS n FROM orders, tumble(at, interval '1 hour') GROUP BY 1;
CREATE TABLE hourly WITH (connector = 'file', dir = 'hourly') AS SELECT * FROM hours;
CREATE TABLE shifts WITH (connector = 'file', dir = 'shifts') AS
  SELECT window_start, sum(n) AS n FROM hours, tumble(since, interval '8 hours') GROUP BY 1;
`
	const waits = " (GROUP BY): 1 open window waits for orders/o-0; the next is due at "
	t.Run("before the first hour has closed", func(t *testing.T) {
		t.Parallel()
		startFile(t, "shop.sql", text, map[string]string{"o": event("ann", "09:10")}).awaitWaits(
			"sink hourly"+waits+"10:00:00Z, and the watermark is 09:10:00Z",
			"sink shifts"+waits+"10:00:00Z or later, and the watermark is 09:10:00Z",
		)
	})
	t.Run("after it", func(t *testing.T) {
		t.Parallel()
		startFile(t, "shop.sql", text, map[string]string{"o": event("ann", "09:10") + event("bob", "10:10")}).awaitWaits(
			"sink hourly"+waits+"11:00:00Z, and the watermark is 10:10:00Z",
			"sink shifts"+waits+"16:00:00Z, and the watermark is 10:10:00Z",
		)
	})
}

// No record in a table can close the windows of a stream that looks it up.
func TestWindowsAfterALookupWaitForTheIdleStream(t *testing.T) {
	t.Parallel()
	const text = `
CREATE TABLE a_rates (id text, at timestamptz) WITH (connector = 'file', paths = 'r', format = 'json', event_time = 'at', idle = '%s');
CREATE TABLE orders (id text, at timestamptz) WITH (connector = 'file', paths = 'o', format = 'json', event_time = 'at', idle = '50ms');
CREATE VIEW rated AS SELECT o.id, o.at FROM orders o,
  LATERAL (SELECT at FROM a_rates r WHERE r.id = o.id AND r.at <= o.at ORDER BY r.at DESC LIMIT 1) r;
CREATE TABLE hourly WITH (connector = 'file', dir = 'hourly') AS
  SELECT window_start, count(*) AS n FROM rated, tumble(at, interval '1 hour') GROUP BY 1;
`
	for _, c := range []struct{ name, idle, rates string }{
		{"the table is idle", "50ms", event("ann", "08:00")},
		{"the table is ahead", "24h", event("ann", "08:00") + event("ann", "12:00")},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			files := map[string]string{"r": c.rates, "o": event("ann", "09:05") + event("ann", "09:10")}
			w := startFile(t, "shop.sql", fmt.Sprintf(text, c.idle), files)
			w.await("the window waits for the stream", func() bool {
				return slices.ContainsFunc(get[server.Waits](w, "waits").Waits, func(wait server.Wait) bool {
					return wait.Item == "open window" && wait.WaitsFor == "record" && wait.Source == "orders"
				})
			})
		})
	}
}

const waitingYAML = `
pipeline: visits
sources:
  in: {file: {paths: ["in?"]}, decode: json, types: {id: string, at: timestamp}, time: {field: at, %s}}
streams:
  visits: {from: in, steps: [{window: {session: 30m}}, {group_by: id}, {aggregate: {n: count()}}]}
sinks:
  out: {from: visits, file: {dir: out}}
`

func TestWaitsInYAML(t *testing.T) {
	t.Parallel()
	const subject = "state visits, sink out: "
	var many strings.Builder
	for i := range 20_001 {
		many.WriteString(event(fmt.Sprint(i), "09:00"))
	}
	for _, c := range []struct {
		name, time string
		files      map[string]string
		want       string
	}{
		{
			"a partition without a record", "idle: 24h",
			map[string]string{"in1": event("ann", "09:00"), "in2": ""},
			"1 session waits for in/in2-0; the next is due at 09:30:00Z, and there is no watermark yet",
		},
		{
			// No batch runs to record that the partition has become idle. The closed session of Bob is still retained.
			"an idle source", "idle: 50ms",
			map[string]string{"in1": event("bob", "08:00") + event("ann", "09:00")},
			"1 session waits for a later record in source in, which is idle; the next is due at 09:30:00Z, and the watermark is 09:00:00Z",
		},
		{
			"a source that advances", "idle: 50ms, on_idle: advance",
			map[string]string{"in1": event("ann", "09:00")},
			"1 session waits for the clock, which advances the watermark of source in while that is idle; " +
				"the next is due at 09:30:00Z, and the watermark is 09:00:00Z",
		},
		{
			"more keys than are examined", "idle: 24h",
			map[string]string{"in1": many.String()},
			"at least 20,000 sessions wait for in/in1-0; the next is due at 09:30:00Z, and the watermark is 09:00:00Z",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			startFile(t, "visits.yaml", fmt.Sprintf(waitingYAML, c.time), c.files).awaitWaits(subject + c.want)
		})
	}
}

func TestWaitsOfTimersInGo(t *testing.T) {
	t.Parallel()
	due := time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC)
	w := startWorld(t, func(p *engine.Pipeline) {
		source := gen.New(gen.Config{Partitions: 1, Count: 1, Make: func(_ *batch.Rand, p int32, offset int64, r *batch.Record) {
			r.Value = saleJSON(p, offset)
		}})
		byUser := engine.GroupBy(engine.From(p, "more", source, codec.JSON[sale]()), func(s sale) string { return s.User }, "user")
		type keyed = engine.Keyed[string, int64, int64]
		remind := func(k *keyed, _ sale) error {
			k.SetTimer(due)
			return nil
		}
		engine.UpdateByKey(byUser, "reminders", remind, engine.OnTimerByBatch(func(*keyed, time.Time) error { return nil }))
	}, 10, time.Hour)
	// The windows of the state minutes can be read while they are open, and nothing follows them.
	w.awaitWaits("state reminders: 1 timer waits for the clock; the next is due at 2200-01-01T00:00:00Z")
}
