//go:build realsql && unix

package sqldiff

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
)

// layeredFile is a version of a file whose views read each other.
type layeredFile struct {
	policy   string
	auto     bool // it sets migration.auto
	accepted int  // it declares a migration with this number, unless that is 0
	// streams says that no table has a key. Otherwise all have one. A view of both can keep a plan that fails on fewer
	// rows than a new one.
	streams bool
	views   []layeredView
	altered map[int]bool // by the index in alterations
}

// layeredView is a view whose columns can be edited one by one. Queries call it v0, v1 and so on, by its position.
type layeredView struct {
	from    string   // its clauses from FROM on
	inputs  []column // of those
	grouped bool
	results []result

	plain, large bool
	renames      int
}

// result is a column of a view.
type result struct {
	kind kind
	// text may have risk, which stands for an integer that fails for some values of operand unless it is guarded.
	text, operand string
	guarded       bool
}

const risk = "<risk>"

func (r result) String() string {
	divisor := r.operand
	if r.guarded {
		divisor = "nullif(" + divisor + ", 0)"
	}
	return strings.ReplaceAll(r.text, risk, "(4 / "+divisor+")")
}

// alteration is a change of a table's column.
type alteration struct {
	table, column string
	before, after string // its declarations; after is empty if it is dropped
	readAs        string // the column that queries read afterwards, if that is another one
	value         any    // one that only the new type can hold
	decided       bool   // it needs the decision accept
}

var alterations = []alteration{
	{table: "a", column: "x", before: "x integer", after: "x bigint", value: 3_000_000_000},
	{table: "a", column: "y", before: "y bigint", after: "y numeric(9,2)", value: 1.25, decided: true},
	{table: "a", column: "s", before: "s varchar(2)", after: "s varchar(9)", value: "longer"},
	{table: "a", column: "n", before: "n numeric(8,2)", after: "n numeric(12,2)", value: 12_345_678.5},
	{table: "b", column: "aid", before: "aid integer", readAs: "x", decided: true},
	{table: "b", column: "x", before: "x integer NOT NULL", after: "x integer"},
	{table: "b", column: "mood", before: "mood mood", after: "mood mood", value: newLabel},
	{table: "c", column: "x", before: "x integer", after: "x numeric(9,2)", value: 2.5, decided: true},
	{table: "c", column: "weight", before: "weight float8", after: "mass float8", readAs: "mass", decided: true},
	{table: "e", column: "k", before: "k smallint", after: "k integer", value: 70_000},
}

const newLabel = "glad"

func (f layeredFile) clone() layeredFile {
	f.altered = maps.Clone(f.altered)
	f.views = slices.Clone(f.views)
	for i := range f.views {
		f.views[i].results = slices.Clone(f.views[i].results)
	}
	return f
}

// tables returns those from which the file's rows are generated.
func (f layeredFile) tables() []table {
	all := slices.Clone(untimed)
	for i, t := range all {
		switch {
		case f.streams:
			all[i].keys = 0
		case t.keys == 0:
			all[i].columns = slices.Concat([]tableColumn{{"id", "integer", kInt}}, t.columns)
			all[i].keys = 1
		}
	}
	return all
}

// declare returns the statements for a table.
func (f layeredFile) declare(t table) string {
	t.columns = slices.Clone(t.columns)
	labels := "'happy'"
	for n, a := range alterations {
		declaration := a.before
		if f.altered[n] {
			declaration = a.after
		}
		if f.altered[n] && a.value == newLabel {
			labels += ", '" + newLabel + "'"
		}
		for i, c := range t.columns {
			if t.name == a.table && c.name == a.column {
				t.columns[i].name, t.columns[i].declared, _ = strings.Cut(declaration, " ")
			}
		}
	}
	t.columns = slices.DeleteFunc(t.columns, func(c tableColumn) bool { return c.name == "" })
	return strings.Replace(t.definition(), "'happy'", labels, 1) + " WITH (" + t.options() + ");\n"
}

func (f layeredFile) nameOf(i int) string { return fmt.Sprintf("v%d_%d", i, f.views[i].renames) }

// probeOf names a reader that is never edited, and shows each input row that a view gains or loses.
func probeOf(i int) string { return fmt.Sprint("probe", i) }

func (f layeredFile) text() string {
	text := fmt.Sprintf("SET on_bad_record = '%s'; SET migration.auto = %t;\n", f.policy, f.auto)
	if f.accepted > 0 {
		text += fmt.Sprintf("SET migration.name = 'm%d'; SET migration.accept = true;\n", f.accepted)
	}
	for _, t := range f.tables() {
		text += f.declare(t)
	}
	var views string
	for i, v := range f.views {
		views += v.statement(fmt.Sprint("v", i))
		views += fmt.Sprintf("CREATE MATERIALIZED VIEW %s AS SELECT sum(inputs) AS n FROM v%d;\n", probeOf(i), i)
	}
	for i := range f.views {
		views = replaceWord(views, fmt.Sprint("v", i), f.nameOf(i))
	}
	for n, a := range alterations {
		if f.altered[n] && a.readAs != "" {
			views = replaceWord(views, a.column, a.readAs)
		}
	}
	return text + views
}

func replaceWord(text, old, word string) string {
	return regexp.MustCompile(`\b`+old+`\b`).ReplaceAllString(text, word)
}

func (v layeredView) statement(name string) string {
	var exprs []string
	for _, r := range v.results {
		exprs = append(exprs, r.String())
	}
	inputs := "1"
	if v.grouped {
		inputs = "count(*)"
	}
	query := "SELECT " + selectList(exprs) + ", " + inputs + " AS inputs" + v.from
	if v.large { // the planner removes these columns, so they make it a layer without adding operators
		const steps = 32
		columns := "c" + strings.Join(ordinals(len(exprs)), ", c") + ", inputs"
		query = "WITH w0 AS (" + query + ")"
		for i := range steps {
			query += fmt.Sprintf(", w%d AS (SELECT %s, 0 AS unread FROM w%d)", i+1, columns, i)
		}
		query += fmt.Sprintf(" SELECT %s FROM w%d", columns, steps)
	}
	if v.plain {
		return "CREATE VIEW " + name + " AS " + query + ";\n"
	}
	return "CREATE MATERIALIZED VIEW " + name + " AS " + query + ";\n"
}

func (v layeredView) kinds() (all []kind) {
	for _, r := range v.results {
		all = append(all, r.kind)
	}
	return all
}

func newLayeredFile(r *rand.Rand) layeredFile {
	g := &generator{Rand: r}
	f := layeredFile{policy: oneOf(g, "fail_view", "skip"), streams: g.chance(4), altered: map[int]bool{}}
	if f.streams { // a failing row of a stream would stop the pipeline
		f.policy = "skip"
	}
	for range 2 + g.IntN(2) {
		f.views = append(f.views, g.layeredView(f.views, append(g.kinds(), kInt)))
	}
	return f
}

// layeredView returns a view that mostly reads one of the views below it, and only some of its columns.
func (g *generator) layeredView(below []layeredView, kinds []kind) layeredView {
	g.named = nil
	for i, v := range below {
		g.named = append(g.named, relation{text: fmt.Sprint("v", i), kinds: v.kinds()[:1+min(g.IntN(len(v.results)), g.IntN(len(v.results)))]})
	}
	v := layeredView{grouped: !g.chance(3), plain: g.chance(8), large: g.chance(6)}
	for readsView := len(below) > 0 && !g.chance(8); v.from == "" || g.waits || readsView && !viewName.MatchString(v.from); {
		g.budget, g.waits = 3, false
		v.from, v.inputs = g.rows(2, nil)
	}
	for i, k := range kinds { // edits prefer the last column, which few views read
		v.results = append(v.results, g.result(v, k, i == len(kinds)-1 || g.chance(8)))
	}
	switch {
	case v.grouped && !g.chance(4):
		key := g.operand(kinds[0], v.inputs)
		v.results[0] = result{kind: kinds[0], text: key}
		v.from += " GROUP BY " + key
	case g.chance(6):
		v.from += " ORDER BY 1"
	}
	return v
}

var viewName = regexp.MustCompile(`\bv\d+\b`)

func (g *generator) result(v layeredView, k kind, risky bool) result {
	r, inputs := result{kind: k}, v.inputs
	if risky {
		r.operand = "(" + g.operand(kInt, []column{oneOf(g, inputs...), oneOf(g, inputs...)}) + " % 3)"
		r.guarded = !g.chance(3)
		inputs = []column{{ref: risk, kind: kInt}}
	}
	if v.grouped {
		r.text = g.aggregate(k, inputs, g.filter(v.inputs))
	} else {
		r.text = g.expr(k, g.IntN(2), 0, inputs)
	}
	if risky && !strings.Contains(r.text, risk) {
		return g.result(v, k, risky)
	}
	return r
}

// editedSeverally returns the file after a few random edits. The result may be invalid.
func (f layeredFile) editedSeverally(r *rand.Rand) layeredFile {
	for range 2 + r.IntN(3) {
		for before := f.text(); f.text() == before; {
			f = f.edited(r)
		}
	}
	return f
}

// edited returns the file after one random edit. The result may be invalid, or the same.
func (f layeredFile) edited(r *rand.Rand) layeredFile {
	g := &generator{Rand: r}
	f = f.clone()
	level := min(g.IntN(len(f.views)), g.IntN(len(f.views)))
	v := &f.views[level]
	last := len(v.results) - 1
	picked := &v.results[oneOf(g, last, last, g.IntN(last+1))]
	switch n := g.IntN(24); {
	case n < 6:
		order := g.Perm(len(alterations))
		isRead := func(i int) bool { return strings.Contains(picked.String(), "."+alterations[i].column) }
		i := order[max(slices.IndexFunc(order, isRead), 0)]
		f.altered[i] = true
		if alterations[i].decided {
			f.accepted++
		}
	case n < 13:
		picked.guarded = !picked.guarded
	case n < 16:
		*picked = g.result(*v, oneOf(g, picked.kind, picked.kind, g.kind()), g.chance(2))
	case n == 16:
		v.results = append(v.results, g.result(*v, g.kind(), g.chance(2)))
	case n == 17:
		v.results = v.results[:max(last, 1)]
	case n == 18 && !f.streams: // leaving a stream needs a decision
		*v = g.layeredView(f.views[:level], v.kinds())
	case n == 19:
		v.plain = !v.plain
		v.renames++ // the store may keep rows under its name
	case n == 20:
		v.large = !v.large
	case n == 21:
		v.renames++
	case n == 22:
		f.views = append(f.views, g.layeredView(f.views, g.kinds()))
	case n == 23 && !f.streams && len(f.views) > 1:
		f.views = f.views[:len(f.views)-1]
	}
	return f
}

// adapt gives a generated row the columns of the file, and often a value that needs a new type.
func (f layeredFile) adapt(g *rand.Rand, table string, r row) {
	for n, a := range alterations {
		switch {
		case !f.altered[n] || a.table != table || a.after == "":
		case a.readAs != "":
			r[a.readAs] = r[a.column]
		case g.IntN(3) == 0:
			r[a.column] = a.value
		}
	}
}
