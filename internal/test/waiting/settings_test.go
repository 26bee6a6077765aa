package waiting

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/window"
)

const ownSettings = "its own settings have changed"

// yamlPaid is a stream that gives the payments a reader.
const yamlPaid = "paid: {from: payments, steps: [{aggregate: {n: count()}}]}"

var accepted = engine.Migration{Accept: true}

// forgetSettings gives the store the definition that release 250828ac would have stored.
func (s *site) forgetSettings() {
	s.t.Helper()
	ctx := context.Background()
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: s.path("data/billing"), Pipeline: "billing"})
	s.check(err)
	defer func() { s.check(db.Close()) }()
	stored, _, err := db.Plan(ctx)
	s.check(err)
	var d plan.Definition
	d, err = definition.Decode(stored.Definition)
	s.check(err)
	if len(d.States) == 0 {
		s.t.Fatal("the definition has no states")
	}
	d.Holders = nil
	d.RemovedSettings = nil
	for i := range d.States {
		d.States[i].Settings = nil
		d.States[i].Sinks = nil
		d.States[i].Unnamed = plan.UnnamedJoin{}
	}
	s.check(db.SetPlan(ctx, definition.PlanFor(stored.Sum, d)))
}

// onBothStores runs a test on a store of this release, and on one of the last. The test calls age before its edit.
func onBothStores(t *testing.T, name string, test func(s *site, age func())) {
	t.Run(name, func(t *testing.T) { test(newSite(t), func() {}) })
	t.Run(name+", released", func(t *testing.T) {
		s := newSite(t)
		test(s, s.forgetSettings)
	})
}

var (
	someInvoices = []event{{1, "a", minute(0)}, {2, "b", minute(1)}, {3, "a", minute(2)}}
	somePayments = []event{{4, "a", minute(3)}}
)

// edit is a pair of steps. isUsable says that the second can continue the rows of the first.
type edit[T any] struct {
	was, is  T
	isUsable bool
}

func (e edit[T]) expect(s *site, err error) {
	s.t.Helper()
	if !e.isUsable {
		s.refuses(err, ownSettings)
		return
	}
	s.check(err)
	s.bill(nil, nil, 1000)
}

func TestAcceptCoversOnlyUsableSettingsInGo(t *testing.T) {
	type steps = func(invoices, payments engine.Stream[event])
	count := func(rows engine.Stream[event]) *engine.State[string] {
		return engine.Aggregate(engine.GroupBy(rows, keyOf), "counts", agg.Count[event]("n"))
	}
	first := func(a, _ *event) event { return *a }
	side := func(rows engine.Stream[event]) *engine.Side[string, event] {
		return engine.Inner(engine.GroupBy(rows, keyOf))
	}
	within := func(d time.Duration) steps {
		return func(a, b engine.Stream[event]) { count(engine.JoinBetween(side(a), side(b), -d, d, first)) }
	}
	inWindows := func(d time.Duration) steps {
		return func(a, b engine.Stream[event]) {
			count(engine.JoinWindows(side(a), side(b), window.Tumbling(d), first))
		}
	}
	leftJoin := func(a, b engine.Stream[event]) {
		count(engine.LeftJoin(a, b, time.Hour, keyOf, keyOf, func(a event, _ *event) event { return a }))
	}
	windows := func(w window.Windows) steps {
		return func(a, _ engine.Stream[event]) {
			engine.Aggregate(engine.GroupByWindow(a, w, keyOf, "k"), "counts", agg.Count[event]("n"))
		}
	}
	dedup := func(ttl ...engine.Expiry) steps {
		return func(a, _ engine.Stream[event]) { count(engine.Dedup(a, "once", keyOf, ttl...)) }
	}
	last := func(a, _ engine.Stream[event]) { count(engine.NewValues(engine.DedupLast(a, "once", keyOf))) }
	ttl := func(d time.Duration) steps { return func(a, _ engine.Stream[event]) { count(a).TTL(d) } }
	byBatch := func(a, _ engine.Stream[event]) { count(a).TTLByBatch(time.Hour) }
	for name, e := range map[string]edit[steps]{
		"interval":           {within(time.Hour), within(time.Minute), true},
		"kind":               {within(time.Hour), leftJoin, false},
		"interval to window": {within(time.Hour), inWindows(time.Hour), false},
		"window of a join":   {inWindows(time.Hour), inWindows(2 * time.Hour), false},
		"gap":                {windows(window.Session(time.Hour)), windows(window.Session(2 * time.Hour)), false},
		"count":              {windows(window.Count(5)), windows(window.Count(3)), false},
		"trailing":           {windows(window.SlidingCount(5, 2)), windows(window.TrailingCount(5, 2)), false},
		"ttl of a dedup":     {dedup(engine.TTL(time.Hour)), dedup(engine.TTLByBatch(time.Minute)), true},
		"last to first":      {last, dedup(), false},
		"ttl":                {ttl(time.Hour), ttl(2 * time.Hour), true},
		"clock of a ttl":     {ttl(time.Hour), byBatch, false},
	} {
		onBothStores(t, name, func(s *site, age func()) {
			version := func(declare steps) func(*engine.Pipeline) {
				return func(p *engine.Pipeline) { declare(s.source(p, "invoices"), s.source(p, "payments")) }
			}
			s.program = version(e.was)
			s.bill(someInvoices, somePayments, 10)
			age()
			e.expect(s, s.deploy(version(e.is), accepted))
		})
	}
}

func TestAcceptCoversOnlyUsableSettingsInYAML(t *testing.T) {
	const count = "{group_by: [k]}, {aggregate: {n: count()}}"
	join := func(settings string) string {
		return "{join: {with: payments, on: {k: k}, as: p, " + settings + "}}, " + count
	}
	windows := func(settings string) string { return "{window: {" + settings + "}}, " + count }
	dedup := func(settings string) string {
		return "{dedup: {by: [k], " + settings + "}}, {to_events: new_values}, " + count
	}
	ttl := func(settings string) string { return "{group_by: [k]}, {aggregate: {n: count()}, " + settings + "}" }
	for name, e := range map[string]edit[string]{
		"interval":          {join("within: 1h"), join("between: [-5m, 2h]"), true},
		"kind":              {join("within: 1h"), join("within: 1h, kind: full"), false},
		"window of a join":  {join("window: {tumbling: 1h}"), join("window: {tumbling: 1h, offset: 5m}"), false},
		"kind if unbounded": {join("unbounded: true, kind: left"), join("unbounded: true, kind: right"), false},
		"ttl of a join":     {join("unbounded: true, ttl: 1h"), join("unbounded: true, ttl: 2h"), true},
		"gap":               {windows("session: 1h"), windows("session: 2h"), false},
		"count":             {windows("count: 5"), windows("count: 5, every: 1"), false},
		"ttl of a dedup":    {dedup("ttl: 1h"), dedup("ttl: 2h"), true},
		"last to first":     {dedup("keep: last"), dedup("keep: first"), false},
		"ttl":               {ttl("ttl: 1h"), ttl("ttl: 2h"), true},
		"clock of a ttl":    {ttl("ttl: 1h"), ttl("ttl: 1h, ttl_by: batch"), false},
	} {
		onBothStores(t, name, func(s *site, age func()) {
			version := func(steps string) string {
				return yamlSources + "streams: {" + yamlPaid + ", counts: {from: invoices, steps: [" + steps + "]}}\n"
			}
			s.name, s.text = "billing.yaml", version(e.was)
			s.bill(someInvoices, somePayments, 10)
			age()
			e.expect(s, s.migrate(version(e.is), "--accept"))
		})
	}
}

// The sum has the unmatched rows of the left join, which an inner join would never retract.
func TestAnotherKindOfJoinInvalidatesTheStatesWithItsResults(t *testing.T) {
	onBothStores(t, "go", func(s *site, age func()) {
		version := func(isLeft bool) func(*engine.Pipeline) {
			return func(p *engine.Pipeline) {
				a, b := engine.Inserts(s.source(p, "invoices")), engine.Inserts(s.source(p, "payments"))
				var rows engine.Updating[event]
				if isLeft {
					rows = engine.LeftJoinRows(a, b, "billed", keyOf, keyOf, func(a event, _ *event) event { return a })
				} else {
					rows = engine.JoinRows(a, b, "billed", keyOf, keyOf, func(a, _ event) event { return a })
				}
				engine.AggregateRows(engine.GroupRows(rows, keyOf), "sums", engine.Sum("sum", func(e event) int64 { return e.ID }))
			}
		}
		s.program = version(true)
		s.bill(someInvoices, somePayments, 10)
		age()
		s.refuses(s.deploy(version(false), accepted), ownSettings)
		s.refuses(s.deploy(version(false), engine.Migration{Accept: true, StartEmpty: []string{"billed"}}), "it has results of billed")
	})
}

func TestAReleasedJoinGetsNewTimers(t *testing.T) {
	for _, language := range languages {
		t.Run(language, func(t *testing.T) {
			s := newSite(t)
			s.begin(language, terms{"anti", -60, 60})
			s.bill([]event{{1, "a", minute(0)}, {2, "b", minute(1)}}, nil, 30)
			s.forgetSettings()
			s.check(s.accept(terms{"anti", -300, 300}))
			s.bill(nil, []event{{3, "a", minute(200)}}, 250)
			s.expect("the sink results", s.written("results", "id"))
			s.bill(nil, nil, 400)
			s.expect("the sink results", s.written("results", "id"), "2")
		})
	}
}

// The key is too long for a page. Its timer is that of the closed session, until the longer retention makes it that of
// the open one.
func TestAnotherRetentionOfSessionsKeepsThemClosing(t *testing.T) {
	key := strings.Repeat("k", 3000)
	versions := map[string]func(retention string) string{
		"yaml": func(retention string) string {
			return yamlSources + `streams:
  ` + yamlPaid + `
  visits:
    from: invoices
    steps:
      - filter: k != "tick"
      - window: {session: 30m, retention: ` + retention + `}
      - group_by: [k]
      - aggregate: {n: count()}
        emit: closed
sinks:
  results: {from: visits, fields: [n], file: {dir: results}}
`
		},
		"sql": func(retention string) string {
			return sqlSources + "SET window_retention = '" + retention + `';
CREATE TABLE results WITH (connector = 'file', dir = 'results') AS SELECT count(*) n FROM
	(SELECT *, session_start(at, interval '30 minutes') OVER (PARTITION BY k) began FROM invoices WHERE k <> 'tick') s
	GROUP BY k, began;`
		},
	}
	for language, version := range versions {
		t.Run(language, func(t *testing.T) {
			s := newSite(t)
			s.name, s.text = "billing."+language, version("20m")
			s.bill([]event{{1, key, minute(0)}, {2, key, minute(40)}, {3, key, minute(41)}}, nil, 45)
			s.text = version("24h")
			s.bill(nil, nil, 60)
			s.bill(nil, nil, 100)
			s.expect("the sink results", s.written("results", "n"), "1", "2")
		})
	}
}

func TestARemovedOperatorReturnsOnlyWithUsableSettings(t *testing.T) {
	version := func(join string) string {
		return yamlSources + "streams: {" + yamlPaid + ", billed: {from: invoices, steps: [{aggregate: {n: count()}}]}" +
			optional(", op: {from: invoices, steps: [{join: {with: payments, on: {k: k}, as: p, %s}}, {keep: [id]}]}}\n"+
				"sinks: {results: {from: op, file: {dir: results}}", join) + "}\n"
	}
	s := newSite(t)
	s.name, s.text = "billing.yaml", version("kind: left, within: 1h")
	s.bill(someInvoices, somePayments, 10)
	s.text = version("")
	s.bill(nil, nil, 20)
	s.bill(nil, nil, 21)
	s.refuses(s.migrate(version("kind: right, within: 1h"), "--accept"), "back again")
	s.check(s.migrate(version("kind: left, within: 3h"), "--accept", "--accept-loss", "results"))
	s.bill(nil, []event{{5, "b", minute(150)}}, 1000)
	s.expect("the invoices", slices.DeleteFunc(s.written("results", "id"), func(id string) bool { return id[0] == '-' }), "1", "2", "3")
}

func TestRemovingOpenWindowsBeforeASinkIsALoss(t *testing.T) {
	onBothStores(t, "YAML", func(s *site, age func()) {
		const windows = "{window: {tumbling: 1h}}, {aggregate: {id: sum(id)}}"
		s.name = "billing.yaml"
		s.text = yamlSources + "streams: {" + yamlPaid + ", op: {from: invoices, steps: [" + windows + "]}}\n" +
			"sinks: {results: {from: op, file: {dir: results}}}\n"
		s.bill(someInvoices, somePayments, 10)
		age()
		s.refuses(s.migrate(s.edited(windows, "{keep: [id]}"), "--accept"), "sink results may miss the results of 1 ")
	})
}

func TestRemovingOverBeforeASinkIsALoss(t *testing.T) {
	onBothStores(t, "YAML", func(s *site, age func()) {
		const over = "{over: {per: [k], set: {b: sum(id)}}}, "
		s.name = "billing.yaml"
		s.text = yamlSources + "streams: {" + yamlPaid + ", op: {from: invoices, steps: [" + over + "{keep: [id]}]}}\n" +
			"sinks: {results: {from: op, file: {dir: results}}}\n"
		s.bill(someInvoices, somePayments, 10)
		age()
		s.refuses(s.migrate(s.edited(over, ""), "--accept"), "sink results may miss the results of ")
	})
}
