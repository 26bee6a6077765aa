package sqldiff

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

// table is one of the tables that all cases have. Its values come from small sets, so that rows match and tie often.
type table struct {
	name    string
	columns []tableColumn
	keys    int  // how many leading columns are its primary key; 0 for a stream
	timed   bool // its column at is the event time
}

type tableColumn struct {
	name, declared string
	kind           kind
}

var tables = []table{
	{name: "a", keys: 1, columns: []tableColumn{
		{"id", "integer", kInt},
		{"x", "integer", kInt},
		{"y", "bigint", kInt},
		{"s", "text", kText},
		{"n", "numeric(8,2)", kNumber},
		{"at", "timestamptz", kTime},
	}},
	{name: "b", keys: 1, columns: []tableColumn{
		{"id", "bigint", kInt},
		{"aid", "integer", kInt},
		{"x", "integer NOT NULL", kInt},
		{"s", "text", kText},
		{"ok", "boolean", kBool},
		{"born", "date", kDate},
		{"doc", "jsonb", kJSON},
		{"mood", "mood", kEnum},
		{"until", "timestamptz", kEndless},
	}},
	{name: "c", keys: 2, columns: []tableColumn{
		{"p", "integer", kInt},
		{"q", "smallint", kInt},
		{"x", "integer", kInt},
		{"n", "numeric(6,1)", kNumber},
		{"weight", "float8", kFloat},
		{"code", "char(3)", kChar},
		{"odd", "price", kOdd},
	}},
	{name: "e", columns: []tableColumn{
		{"k", "integer", kInt},
		{"x", "bigint", kInt},
		{"s", "text", kText},
		{"at", "timestamptz", kTime},
		{"list", "integer[]", kList},
		{"clock", "time", kClock},
	}},
	{name: "t", timed: true, columns: []tableColumn{{"k", "integer", kInt}, {"x", "integer", kInt}, {"at", "timestamptz", kTime}}},
	{name: "u", timed: true, columns: []tableColumn{{"k", "integer", kInt}, {"s", "text", kText}, {"at", "timestamptz", kTime}}},
}

// untimed are the tables whose views are right after every commit. Rows of the others can wait for the watermark.
var untimed = tables[:4]

// declaredTypes replaces the types that the tables use.
const declaredTypes = `DROP TYPE IF EXISTS mood CASCADE; CREATE TYPE mood AS ENUM ('sad', 'ok', 'happy');
DROP DOMAIN IF EXISTS price CASCADE; CREATE DOMAIN price AS numeric(6,1);
`

// definition returns the table's statement in PostgreSQL. That of the first table follows declaredTypes.
func (t table) definition() string {
	var parts, key []string
	for i, c := range t.columns {
		parts = append(parts, c.name+" "+c.declared)
		if i < t.keys {
			key = append(key, c.name)
		}
	}
	if key != nil {
		parts = append(parts, "PRIMARY KEY ("+strings.Join(key, ", ")+")")
	}
	text := "CREATE TABLE " + t.name + " (" + strings.Join(parts, ", ") + ")"
	if t.name == tables[0].name {
		return declaredTypes + text
	}
	return text
}

func (t table) options() string {
	switch options := "connector = 'file', paths = '" + t.name + ".jsonl', format = "; {
	case t.keys > 0:
		return options + "'debezium'"
	case t.timed:
		return options + "'json', event_time = 'at', lateness = '1s'"
	default:
		return options + "'json'"
	}
}

type row = map[string]any

// history is the input of a case.
type history struct {
	steps   []scripted.Step
	content []map[string][]row // of each table, after each step
	clocks  []time.Time        // the timestamp of each step
}

var epoch = time.Date(2025, 6, 1, 0, 0, 0, 0, time.UTC)

type dataGenerator struct {
	*rand.Rand
	rows  map[string][]row
	clock time.Time // of the latest row of a timed table
	lsn   int
}

// newHistory generates some batches, and two more that end all windows.
func newHistory(r *rand.Rand, batches int) (h history) {
	g := &dataGenerator{Rand: r, rows: map[string][]row{}, clock: epoch}
	for i := range batches + 2 {
		step := scripted.Step{Records: map[batch.Partition][]batch.Record{}}
		changes := []int{0, 3, 10, 20, 30, 40}[r.IntN(6)]
		if i == 0 && r.IntN(4) > 0 {
			changes = 30
		} else if i >= batches {
			changes, step.Watermark = 0, epoch.Add(time.Duration(i)*24*time.Hour)
		}
		for range changes {
			t := tables[r.IntN(len(tables))]
			p := batch.Partition{Source: t.name, Topic: t.name}
			step.Records[p] = append(step.Records[p], batch.Record{Value: marshal(g.change(t))})
		}
		content := map[string][]row{}
		for _, t := range tables {
			content[t.name] = slices.Clone(g.rows[t.name])
		}
		h.steps, h.content = append(h.steps, step), append(h.content, content)
	}
	h.clocks = newClocks(rand.New(rand.NewPCG(uint64(g.lsn), uint64(g.clock.Unix()))), len(h.steps))
	return h
}

// change changes a table, and returns the record that says so.
func (g *dataGenerator) change(t table) row {
	r := row{}
	for i, c := range t.columns {
		r[c.name] = g.value(c, i < t.keys)
	}
	if t.timed { // the times differ, so that the latest row before a time is the same in PostgreSQL
		g.clock = g.clock.Add(time.Duration(1+g.IntN(20)) * time.Second)
		r["at"] = g.clock
	}
	rows := g.rows[t.name]
	if t.keys == 0 {
		if len(rows) > 0 && !t.timed && g.IntN(5) == 0 {
			r = rows[g.IntN(len(rows))]
		}
		g.rows[t.name] = append(rows, r)
		return r
	}
	g.lsn++
	event := row{"op": "c", "after": r, "source": row{"connector": "postgresql", "db": "d", "schema": "public", "table": t.name, "lsn": g.lsn}}
	old := slices.IndexFunc(rows, func(o row) bool {
		return !slices.ContainsFunc(t.columns[:t.keys], func(c tableColumn) bool { return o[c.name] != r[c.name] })
	})
	switch {
	case old < 0:
		rows = append(rows, r)
	case g.IntN(3) == 0:
		event["op"], event["before"], event["after"] = "d", rows[old], nil
		rows = slices.Delete(rows, old, old+1)
	default:
		event["op"], event["before"], rows[old] = "u", rows[old], r
	}
	g.rows[t.name] = rows
	return event
}

func (g *dataGenerator) value(c tableColumn, key bool) any {
	switch {
	case key && c.name == "id":
		return g.IntN(7)
	case key:
		return g.IntN(3)
	case g.IntN(8) == 0 && !strings.HasSuffix(c.declared, "NOT NULL"):
		return nil
	}
	switch c.kind {
	case kNumber:
		return json.Number(fmt.Sprintf("%d.%d", g.IntN(4), g.IntN(2)*5))
	case kText:
		return []string{"", "a", "ab", "B"}[g.IntN(4)]
	case kBool:
		return g.IntN(2) == 0
	case kTime:
		return epoch.Add(time.Duration(g.IntN(8)) * 20 * time.Second)
	case kList:
		return []any{1, g.IntN(3), nil, g.IntN(5)}[:g.IntN(5)]
	case kFloat:
		return float64(g.IntN(5)) / 4
	case kDate:
		return time.Date(2024, 2, 27+g.IntN(5), 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
	case kEnum:
		return []string{"sad", "ok", "happy"}[g.IntN(3)]
	case kChar:
		return []string{"", "a", "a ", "aa", "B"}[g.IntN(5)]
	case kClock:
		return []string{"00:00", "01:00:00.5", "02:00", "24:00"}[g.IntN(4)]
	case kOdd:
		return []any{"NaN", 0, 1, 1.5}[g.IntN(4)]
	case kEndless:
		return []any{"infinity", "-infinity", epoch, epoch.Add(time.Hour)}[g.IntN(4)]
	case kJSON:
		return row{"k": g.IntN(5)}
	default:
		return g.IntN(5)
	}
}

func marshal(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}
