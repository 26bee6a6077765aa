package arrival

import (
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/spec"
)

// Each pipeline looks orders up in rules, and writes a priced for each to a sink.

const day = 24 * time.Hour

// lookupEvent is an order or a rule.
type lookupEvent struct {
	K  string    `json:"k"`
	ID int64     `json:"id"`
	At time.Time `json:"at"`
}

func (e lookupEvent) key() string     { return e.K }
func (e lookupEvent) time() time.Time { return e.At }

type priced struct {
	ID   int64 `json:"id"`
	Rule int64 `json:"rule"`
}

func price(order lookupEvent, rule *lookupEvent) priced {
	if rule == nil {
		return priced{ID: order.ID}
	}
	return priced{order.ID, rule.ID}
}

type (
	lookupEvents = engine.Stream[lookupEvent]
	rules        = engine.Table[string, lookupEvent]
)

func inGo(t *testing.T, lookUp func(lookupEvents, rules) engine.Stream[priced]) *plan.Plan {
	t.Helper()
	p := engine.New("p")
	from := func(name string) lookupEvents {
		return engine.From(p, name, file.Paths(name), codec.JSON[lookupEvent]()).EventTime(lookupEvent.time, 0)
	}
	table := engine.Latest(from("rules"), "rule", lookupEvent.key).History(day)
	engine.To(lookUp(from("orders"), table), "out", filesink.JSON[priced]("out"))
	pl, err := p.Plan()
	check(t, err)
	return pl
}

func appended(orders lookupEvents, table rules) engine.Stream[priced] {
	return engine.LookupAsOf(orders, table, "priced", lookupEvent.key, price)
}

func updating(orders lookupEvents, table rules) engine.Stream[priced] {
	rows := engine.FromTable(engine.Latest(orders, "current", func(e lookupEvent) int64 { return e.ID }))
	return engine.NewValues(engine.LookupRowsAsOf(rows, table, "priced", lookupEvent.key, lookupEvent.time, day, price))
}

// delayed emits each event from a timer just after its time.
func delayed(in lookupEvents) lookupEvents {
	type keyed = engine.Keyed[int64, lookupEvent, lookupEvent]
	byID := engine.GroupBy(in, func(e lookupEvent) int64 { return e.ID })
	_, out := engine.UpdateByKey(byID, "delayed", func(k *keyed, e lookupEvent) error {
		k.Set(e)
		k.SetTimer(e.At.Add(time.Second))
		return nil
	}, engine.OnTimer(func(k *keyed, _ time.Time) error {
		e, _ := k.Value()
		k.Emit(e)
		return nil
	}))
	return out
}

func afterTimers(orders lookupEvents, table rules) engine.Stream[priced] {
	return appended(delayed(orders), table)
}

const yamlText = `pipeline: p
sources:
  orders: {file: {paths: [orders]}, decode: json, types: {k: string, id: int, at: timestamp}, time: {field: at, lateness: 0s}}
  rules: {file: {paths: [rules]}, decode: json, types: {k: string, id: int, at: timestamp}, time: {field: at, lateness: 0s}}
states:
  rule: {latest: {from: rules, key: k, history: 1d}}
streams:
  priced:
    from: orders
    steps:
      - lookup: {state: rule, key: k, as: r, as_of: at}
      - set: {rule: r.id}
      - keep: [id, rule]
sinks:
  out: {from: priced, file: {dir: out}}
`

const sqlText = `
CREATE TABLE orders (k text, id bigint, at timestamptz)
  WITH (connector = 'file', paths = 'orders', format = 'json', event_time = 'at', lateness = '0s');
CREATE TABLE rules (k text, id bigint, at timestamptz)
  WITH (connector = 'file', paths = 'rules', format = 'json', event_time = 'at', lateness = '0s');
CREATE TABLE result WITH (connector = 'file', dir = 'out') AS
  SELECT o.id, r.id AS rule FROM orders o,
  LATERAL (SELECT id FROM rules x WHERE x.k = o.k AND x.at <= o.at ORDER BY x.at DESC LIMIT 1) r;
`

const systemTimeText = `
CREATE TABLE orders (k text, id bigint, at timestamptz)
  WITH (connector = 'file', paths = 'orders', format = 'json', event_time = 'at', lateness = '0s', dedup.by = 'id', dedup.ttl = '1h');
CREATE TABLE rules (k text PRIMARY KEY, id bigint, at timestamptz)
  WITH (connector = 'file', paths = 'rules', format = 'json', event_time = 'at', lateness = '0s', history = '1d');
CREATE TABLE result WITH (connector = 'file', dir = 'out') AS
  SELECT o.id, r.id AS rule FROM orders o JOIN rules FOR SYSTEM_TIME AS OF o.at r USING (k);
`

// inFile compiles a text after applying edits, which are pairs of an old and a new string.
func inFile(t *testing.T, name, text string, edits ...string) *plan.Plan {
	t.Helper()
	p, err := spec.Parse(name, []byte(strings.NewReplacer(edits...).Replace(text)), spec.Options{})
	check(t, err)
	pl, err := p.Plan()
	check(t, err)
	return pl
}

func eachPipeline(t *testing.T, test func(*testing.T, *plan.Plan)) {
	for name, lookUp := range map[string]func(lookupEvents, rules) engine.Stream[priced]{
		"append-only": appended, "updating": updating, "after timers": afterTimers,
	} {
		t.Run("Go, "+name, func(t *testing.T) { test(t, inGo(t, lookUp)) })
	}
	for name, edits := range map[string][]string{
		"append-only": nil,
		"updating": {
			"states:", "states:\n  current: {latest: {from: orders, key: id}}", "from: orders", "from: current",
			"as_of: at}", "as_of: at, retention: 1d}\n      - to_events: new_values",
		},
		"updating table": {"states:", "states:\n  current: {latest: {from: rules, key: id}}", "from: rules", "from: current"},
		"after windows": {
			"from: orders", "from: seconds", "streams:", `streams:
  seconds: {from: orders, steps: [{window: {tumbling: 1s}}, {group_by: [k, id]}, {aggregate: {at: max(at)}}]}`,
		},
		"after a lookup": {"steps:", "steps:\n      - lookup: {state: rule, key: k, as: first, as_of: at}"},
	} {
		t.Run("YAML, "+name, func(t *testing.T) { test(t, inFile(t, "p.yaml", yamlText, edits...)) })
	}
	t.Run("SQL", func(t *testing.T) { test(t, inFile(t, "p.sql", sqlText)) })
	t.Run("SQL, with a history", func(t *testing.T) { test(t, inFile(t, "p.sql", systemTimeText)) })
}
