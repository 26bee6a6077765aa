package backlog

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/window"
)

// This file writes a lateChain in each language.

func (c *lateChain) plan(t *testing.T) *plan.Plan {
	if c.language == "go" {
		return must(c.inGo().Plan())
	}
	parsed, err := spec.Parse("chain."+c.language, []byte(c.text()), spec.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return must(engine.FromSpec(parsed).Plan())
}

func (c *lateChain) text() string {
	switch c.language {
	case "yaml":
		return c.inYAML()
	case "sql":
		return c.inSQL()
	}
	return ""
}

// chainRow is a value in Go.
type chainRow struct{ Lane, K, V, At int64 }

func (r chainRow) key() int64      { return r.K }
func (r chainRow) time() time.Time { return time.Unix(r.At, 0) }

func (r chainRow) times(other *chainRow) chainRow {
	if other != nil {
		r.V *= other.V
	}
	return r
}

func (c *lateChain) inGo() *engine.Pipeline {
	p := engine.New("chain")
	lateness := engine.UnsetLateness
	if c.hasLateness {
		lateness = seconds(c.lateness)
	}
	from := func(source string) engine.Stream[chainRow] {
		return engine.From(p, source, file.Paths(source), codec.StdJSON[chainRow]()).EventTime(chainRow.time, lateness)
	}
	rows := from("a")
	for _, step := range c.steps {
		switch step {
		case "dedup":
			rows = engine.Dedup(rows, "dedup", func(r chainRow) int64 { return r.Lane }, engine.TTL(seconds(chainTTL)))
		case "lookup":
			rates := engine.Latest(from("rates"), "latest", chainRow.key, "key").History(24 * time.Hour)
			rows = engine.LookupAsOf(rows, rates, "priced", chainRow.key, chainRow.times)
		case "join":
			left := engine.Inner(engine.GroupBy(rows, chainRow.key))
			right := engine.Inner(engine.GroupBy(from("b"), chainRow.key))
			rows = engine.JoinBetween(left, right, -seconds(chainWithin), 0, func(a, b *chainRow) chainRow { return a.times(b) })
		}
	}
	if c.window == "none" {
		engine.To(engine.Map(rows, func(r chainRow) sentPane { return sentPane{K: r.K, V: r.V, Since: r.At} }), "out", paneTarget{})
		return p
	}
	shape := window.Tumbling(seconds(chainSize))
	switch c.window {
	case "sliding":
		shape = window.Sliding(seconds(chainSize), seconds(chainSlide))
	case "session":
		shape = window.Session(seconds(chainSize))
	}
	grouped := engine.GroupByWindow(rows, shape, chainRow.key, "k", engine.AllowedLateness(seconds(c.allowed)), engine.Retention(0))
	sums := engine.Aggregate(grouped, "sums", agg.SumOf("v", func(r chainRow) int64 { return r.V }))
	engine.To(engine.Map(engine.Closed[int64](sums), func(r engine.Result[int64, int64]) sentPane {
		return sentPane{K: r.Key, V: r.Value, Since: r.Window.Start.Unix()}
	}), "out", paneTarget{})
	return p
}

func (c *lateChain) inYAML() string {
	var sources, states string
	addSource := func(name string) {
		lateness := ""
		if c.hasLateness {
			lateness = fmt.Sprintf(", lateness: %ds", c.lateness)
		}
		const format = "  %s: {file: {paths: [%[1]s]}, decode: json, types: {lane: int, k: int, v: int, at: timestamp_s}, time: {field: at%s}}\n"
		sources += fmt.Sprintf(format, name, lateness)
	}
	addSource("a")
	steps := []string{"filter: k >= -1"}
	for _, step := range c.steps {
		switch step {
		case "dedup":
			steps = append(steps, fmt.Sprintf("dedup: {by: [lane], ttl: %ds}", chainTTL))
		case "lookup":
			addSource("rates")
			states = "states: {latest: {latest: {from: rates, key: k, fields: [v], history: 24h}}}\n"
			steps = append(steps, "lookup: {state: latest, key: k, as: rate, as_of: at}", "set: {v: 'v * (rate.v ?? 1)'}")
		case "join":
			addSource("b")
			steps = append(steps, fmt.Sprintf("join: {with: b, on: {k: k}, as: other, between: [-%ds, 0s]}", chainWithin), "set: {v: v * other.v}")
		}
	}
	since := "at"
	if c.window != "none" {
		since = "window_start"
		shape := fmt.Sprintf("%s: %ds", c.window, chainSize)
		if c.window == "sliding" {
			shape += fmt.Sprintf(", every: %ds", chainSlide)
		}
		steps = append(steps,
			fmt.Sprintf("window: {%s, allowed_lateness: %ds}", shape, c.allowed),
			"group_by: [k]", "{aggregate: {v: sum(v)}, emit: closed}")
	}
	return fmt.Sprintf(`pipeline: chain
sources:
%s%sstreams:
  results:
    from: a
    steps:
      - %s
  rows: {from: results, steps: [{set: {since: unix_s(%s)}}]}
sinks:
  out: {from: rows, file: {dir: out}, fields: [k, since, v]}
`, sources, states, strings.Join(steps, "\n      - "), since)
}

func (c *lateChain) inSQL() string {
	var text string
	addTable := func(name, key, options string) {
		if c.hasLateness {
			options += fmt.Sprintf(", lateness = '%ds'", c.lateness)
		}
		text += fmt.Sprintf(`CREATE TABLE %s (lane bigint, k bigint %s, v bigint, at timestamptz)
	WITH (connector = 'file', paths = '%[1]s', format = 'json', types.at = 'timestamp_s', event_time = 'at'%[3]s);
`, name, key, options)
	}
	if c.has("dedup") {
		addTable("a", "", fmt.Sprintf(", dedup.by = 'lane', dedup.ttl = '%ds'", chainTTL))
	} else {
		addTable("a", "", "")
	}
	from, product := "a", "a.v"
	if c.has("lookup") {
		addTable("rates", "PRIMARY KEY", ", history = '24h'")
		from += " LEFT JOIN rates FOR SYSTEM_TIME AS OF a.at r ON r.k = a.k"
		product += " * coalesce(r.v, 1)"
	}
	if c.has("join") {
		addTable("b", "", "")
		from += fmt.Sprintf(" JOIN b ON b.k = a.k AND b.at BETWEEN a.at - interval '%d s' AND a.at", chainWithin)
		product += " * b.v"
	}
	text += fmt.Sprintf("CREATE VIEW steps AS SELECT a.k, a.at, %s AS v FROM %s;\n", product, from)

	sum := "sum(v)::bigint AS v"
	if c.retracts {
		sum += ", count(DISTINCT v) AS values"
	}
	const grouped = "SELECT k, extract(epoch FROM window_start)::bigint AS since, %s FROM %s GROUP BY k, window_start"
	query := "SELECT k, extract(epoch FROM at)::bigint AS since, v FROM steps"
	switch c.window {
	case "tumbling":
		query = fmt.Sprintf(grouped, sum, fmt.Sprintf("steps, tumble(at, interval '%d s')", chainSize))
	case "sliding":
		query = fmt.Sprintf(grouped, sum, fmt.Sprintf("steps, hop(at, interval '%d s', interval '%d s')", chainSlide, chainSize))
	case "session":
		const sessions = "(SELECT *, session_start(at, interval '%d s') OVER (PARTITION BY k) window_start FROM steps) s"
		query = fmt.Sprintf(grouped, sum, fmt.Sprintf(sessions, chainSize))
	}
	options := "emit = 'final'"
	if c.allowed > 0 {
		options = fmt.Sprintf("allowed_lateness = '%ds', changes.op = 'op'", c.allowed)
	}
	return text + fmt.Sprintf("CREATE TABLE out WITH (connector = 'file', dir = 'out', %s) AS %s;\n", options, query)
}
