package spectest_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/spec/spectest"
)

// TestDrawnPipelines draws pipelines in YAML and records for them, and holds what comes of them against a model: each construct stands
// here twice, as text and as a few lines of Go over all rows at once. The records are then cut into batches in another way and run on another
// number of procs; what doesn't depend on batches must come to the same.
func TestDrawnPipelines(t *testing.T) {
	rounds := 1
	if os.Getenv("TRIDENTD_TEST_FULL") != "" {
		rounds = 50
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	path := filepath.Join(t.TempDir(), "p.yaml")
	for range rounds {
		rapid.Check(t, func(t *rapid.T) {
			p := drawPipeline(t)
			records := drawRecords(t)
			var first []string
			for run, procs := range []int{4, 1} {
				runtime.GOMAXPROCS(procs)
				in, batches := cut(t, records)
				var states []string
				for _, s := range p.states {
					text := s.rows(in)
					slices.Sort(text)
					states = append(states, fmt.Sprintf("            %s: [%s]\n", s.name, strings.Join(text, ", ")))
					if run == 1 && !s.byBatch && states[len(states)-1] != first[len(states)-1] {
						t.Fatalf("the model's state %s depends on batches:\n%s\n%s\n%s", s.name, p.text, first[len(states)-1], states[len(states)-1])
					}
				}
				first = states
				check(t, path, p.text+tests(batches, states))
			}
		})
	}
}

// check runs the test in a pipeline's file.
func check(t *rapid.T, path, file string) {
	if err := os.WriteFile(path, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	p, all, err := spec.LoadTests(path, spec.Options{})
	if err != nil {
		t.Fatalf("%v\n%s", err, file)
	}
	out, err := spectest.RunTest(t.Context(), p, all[0], spectest.Options{})
	if err != nil {
		t.Fatalf("%v\n%s", err, file)
	}
	if len(out.Failures) > 0 {
		t.Fatalf("%s\n%s", strings.Join(out.Failures, "\n"), file)
	}
}

// row is a row of any stream: all have the same fields, so that any step goes behind any other.
type row struct {
	batch int    // that brings it
	part  string // the partition that it was read from
	at    int64  // event time, in nanoseconds
	k     any    // string or nil
	n     any    // int64 or nil
	s     string
}

func number(n any) int64 {
	if n == nil {
		return 0
	}
	return n.(int64)
}

// stream is a source or a stream.
type stream struct {
	name string
	rows func(in []row) []row // of the records that were read
	// ordered: the rows come in the order of partitions and offsets. timed: they have event times. batched: the model knows the batches in which
	// they come. byBatch: which rows there are depends on where batches begin and end. joined: there may be very many. made: they are of windows or
	// joins, and so never late. mixed: some are. staged: they have been to a lookup, and come behind those that haven't.
	ordered, timed, batched, byBatch, joined, made, mixed, staged bool
	sources                                                       []string
}

// table is the state of an aggregate, with its rows as JSON.
type table struct {
	name    string
	byBatch bool
	rows    func(in []row) []string
}

type pipeline struct {
	text    string
	streams []*stream
	states  []table
	counts  []*stream // streams whose rows are counted by k, in a state called as the stream with _k behind it
}

const head = `pipeline: drawn
sources:
  a: {kafka: {brokers: ["127.0.0.1:1"], topics: [a]}, decode: json, types: {k: string, n: int, s: string, at: timestamp}, time: {field: at, lateness: 10s}}
  b: {kafka: {brokers: ["127.0.0.1:1"], topics: [b]}, decode: json, types: {k: string, n: int, s: string, at: timestamp}, time: {field: at, lateness: 10s}}
states:
  names: {static: {file: {paths: [names.json]}, decode: json, key: id, types: {id: string, name: string, no: int}}}
streams:
`

// names is the static table.
var names = map[any]row{"x": {k: "ex", n: int64(1)}, "y": {k: "y", n: int64(25)}, "ex": {k: nil, n: int64(7)}}

const tables = `    tables: {names: [{id: x, name: ex, no: 1}, {id: y, name: y, no: 25}, {id: ex, no: 7}]}
`

func drawPipeline(t *rapid.T) *pipeline {
	p := &pipeline{text: head}
	for _, id := range []string{"a", "b"} {
		s := &stream{
			name: id, ordered: true, timed: true, batched: true, sources: []string{id},
			rows: func(in []row) []row { return filter(in, func(r row) bool { return r.part[:1] == id }) },
		}
		p.streams = append(p.streams, s)
		p.count(s)
	}
	for i := range rapid.IntRange(1, 4).Draw(t, "streams") {
		s := p.merge(t, fmt.Sprintf("s%d", i))
		for range rapid.IntRange(0, 3).Draw(t, "steps") {
			p.step(t, s)
		}
		p.streams = append(p.streams, s)
		p.count(s)
		p.aggregate(t, s)
	}
	return p
}

// merge begins a stream at one or two others.
func (p *pipeline) merge(t *rapid.T, name string) *stream {
	from := rapid.SliceOfNDistinct(rapid.SampledFrom(p.streams), 1, 2, func(s *stream) string { return s.name }).Draw(t, "from")
	s := *from[0]
	s.name = name
	list := from[0].name
	for _, o := range from[1:] {
		list += ", " + o.name
		one := s.rows
		s.rows = func(in []row) []row {
			both := slices.Concat(one(in), o.rows(in))
			slices.SortStableFunc(both, func(x, y row) int { return cmp.Or(cmp.Compare(x.batch, y.batch), cmp.Compare(x.part, y.part)) })
			return both
		}
		twice := slices.ContainsFunc(s.sources, func(id string) bool { return slices.Contains(o.sources, id) })
		s.ordered, s.timed, s.batched = s.ordered && o.ordered && !twice && !s.staged && !o.staged, s.timed && o.timed, s.batched && o.batched
		s.byBatch, s.joined, s.mixed = s.byBatch || o.byBatch, s.joined || o.joined, s.mixed || o.mixed || s.made != o.made
		s.sources = slices.Concat(s.sources, o.sources)
	}
	p.text += fmt.Sprintf("  %s:\n    from: [%s]\n    steps:\n      - filter: true\n", name, list)
	return &s
}

// simple are the steps that take a row by itself.
var simple = []struct {
	text string
	do   func(r row) []row
}{
	{`- filter: n > 3`, func(r row) []row { return when(r.n != nil && number(r.n) > 3, r) }},
	{`- filter: k != "x" || n == nil`, func(r row) []row { return when(r.k != "x" || r.n == nil, r) }},
	{`- set: {n: n * 2 - 1, k: s}`, func(r row) []row {
		r.k = r.s
		if r.n != nil {
			r.n = number(r.n)*2 - 1
		}
		return []row{r}
	}},
	{`- set: {n: n ?? 0, s: 's + (k ?? "")'}`, func(r row) []row {
		k, _ := r.k.(string)
		r.n, r.s = number(r.n), r.s+k
		return []row{r}
	}},
	{`- flat_map: {k: 'split(s, " ")'}`, func(r row) (all []row) {
		for k := range strings.SplitSeq(r.s, " ") {
			r.k = k
			all = append(all, r)
		}
		return all
	}},
	{"- lookup: {state: names, key: k, as: found}\n      - set: {k: found.name, n: 'found.no ?? n'}", func(r row) []row {
		found, ok := names[r.k]
		r.k = found.k
		if ok {
			r.n = found.n
		}
		return []row{r}
	}},
	{"- lookup: {state: names, key: s, as: found, kind: inner}\n      - set: {n: n + found.no}", func(r row) []row {
		found, ok := names[r.s]
		if r.n != nil {
			r.n = number(r.n) + number(found.n)
		}
		return when(ok, r)
	}},
}

func when(ok bool, r row) []row {
	if ok {
		return []row{r}
	}
	return nil
}

func filter(rows []row, f func(row) bool) (kept []row) {
	for _, r := range rows {
		if f(r) {
			kept = append(kept, r)
		}
	}
	return kept
}

// groups are rows by what they have in common, in no order that matters.
func groups[K comparable](rows []row, by func(row) K) map[K][]row {
	g := map[K][]row{}
	for _, r := range rows {
		g[by(r)] = append(g[by(r)], r)
	}
	return g
}

// step puts a step behind a stream.
func (p *pipeline) step(t *rapid.T, s *stream) {
	kinds := []string{"simple", "simple", "simple"}
	if !s.mixed {
		kinds = append(kinds, "repartition")
	}
	if s.batched {
		kinds = append(kinds, "distinct", "batch_aggregate")
		if !s.mixed {
			kinds = append(kinds, "limit")
		}
		if len(p.counts) > 0 {
			kinds = append(kinds, "lookup")
		}
	}
	var others []*stream
	for _, o := range p.streams {
		if !s.joined && !o.joined && (s.timed && o.timed || s.batched && o.batched) {
			others = append(others, o)
		}
	}
	if len(others) > 0 {
		kinds = append(kinds, "join", "join")
	}
	before := s.rows
	then := func(text string, f func(in, rows []row) []row) {
		p.text += "      " + text + "\n"
		s.rows = func(in []row) []row { return f(in, before(in)) }
	}
	switch kind := rapid.SampledFrom(kinds).Draw(t, "step"); kind {
	case "simple":
		step := rapid.SampledFrom(simple).Draw(t, "simple")
		then(step.text, func(_, rows []row) (all []row) {
			for _, r := range rows {
				all = append(all, step.do(r)...)
			}
			return all
		})
		return
	case "repartition":
		then("- repartition: {by: [k], into: 3}", func(_, rows []row) []row { return rows })
	case "limit":
		then("- sort: [n desc, k, s]\n      - limit: 2", func(_, rows []row) (all []row) {
			for _, rows := range groups(rows, func(r row) int { return r.batch }) {
				slices.SortFunc(rows, func(x, y row) int { return cmp.Or(-order(x.n, y.n), order(x.k, y.k), cmp.Compare(x.s, y.s)) })
				all = append(all, rows[:min(2, len(rows))]...)
			}
			return all
		})
		s.byBatch = true
		s.timed = false // of equal rows either may be left
	case "distinct":
		then("- distinct: [k, n]\n      - set: {s: '\"d\"'}", func(_, rows []row) (all []row) {
			for r := range groups(rows, func(r row) row { return row{batch: r.batch, k: r.k, n: r.n, s: "d"} }) {
				all = append(all, r)
			}
			return all
		})
		s.byBatch, s.timed = true, false
	case "batch_aggregate":
		then("- group_by: [s]\n      - batch_aggregate: {k: max(k), n: sum(n)}", func(_, rows []row) (all []row) {
			for r, rows := range groups(rows, func(r row) row { return row{batch: r.batch, s: r.s} }) {
				r.k, r.n = greatest(rows, 1, func(r row) any { return r.k }), sum(rows)
				all = append(all, r)
			}
			return all
		})
		s.byBatch, s.timed = true, false
	case "lookup":
		o := rapid.SampledFrom(p.counts).Draw(t, "state")
		then("- lookup: {state: "+o.name+"_k, key: k, as: found}\n      - set: {n: found.c}", func(in, rows []row) []row {
			for i, r := range rows {
				same := filter(o.rows(in), func(x row) bool { return r.k != nil && x.k == r.k && x.batch <= r.batch })
				rows[i].n = nil
				if len(same) > 0 {
					rows[i].n = int64(len(same))
				}
			}
			return rows
		})
		s.byBatch, s.staged = true, true
		return
	case "join":
		p.join(t, s, rapid.SampledFrom(others).Draw(t, "with"), then)
	}
	s.ordered = false
}

// join puts a join behind a stream.
func (p *pipeline) join(t *rapid.T, s, o *stream, then func(string, func(in, rows []row) []row)) {
	kind := rapid.SampledFrom([]string{"inner", "left", "right", "full", "anti"}).Draw(t, "kind")
	within, text := int64(0), ", per_batch: true"
	if s.timed && o.timed && (!s.batched || !o.batched || rapid.Bool().Draw(t, "within a time")) {
		within, text = int64(4*time.Second), ", within: 4s"
	}
	as := ", as: o}\n      - set: {k: k ?? o.k, n: 'n ?? o.n', s: '(s ?? \"-\") + (o.s ?? \"-\")'}"
	if kind == "anti" {
		as = "}"
	}
	then(fmt.Sprintf("- join: {with: %s, kind: %s, on: {k: k}%s%s", o.name, kind, text, as), func(in, left []row) (all []row) {
		right := o.rows(in)
		meet := func(x, y row) bool {
			if x.k == nil || x.k != y.k {
				return false
			}
			if within > 0 {
				return max(x.at-y.at, y.at-x.at) <= within
			}
			return x.batch == y.batch
		}
		for _, x := range left {
			partners := filter(right, func(y row) bool { return meet(x, y) })
			for _, y := range partners {
				pair := row{batch: x.batch, at: max(x.at, y.at), k: x.k, n: x.n, s: x.s + y.s}
				if pair.n == nil {
					pair.n = y.n
				}
				if kind != "anti" {
					all = append(all, pair)
				}
			}
			x.at += within
			if len(partners) == 0 && kind == "anti" {
				all = append(all, x)
			} else {
				x.s += "-"
				if len(partners) == 0 && (kind == "left" || kind == "full") {
					all = append(all, x)
				}
			}
		}
		if kind == "right" || kind == "full" {
			for _, y := range right {
				if !slices.ContainsFunc(left, func(x row) bool { return meet(x, y) }) {
					all = append(all, row{batch: y.batch, at: y.at + within, k: y.k, n: y.n, s: "-" + y.s})
				}
			}
		}
		return all
	})
	s.joined = kind != "anti"
	s.byBatch = s.byBatch || o.byBatch || within == 0
	s.timed, s.batched, s.made, s.mixed = within > 0, within == 0, true, false
}

// order compares as the engine does: null is the least.
func order(x, y any) int {
	switch {
	case x == nil && y == nil:
		return 0
	case x == nil:
		return -1
	case y == nil:
		return 1
	}
	if s, ok := x.(string); ok {
		return cmp.Compare(s, y.(string))
	}
	return cmp.Compare(x.(int64), y.(int64))
}

// greatest returns the greatest value that isn't null, or the least with a sign of -1.
func greatest(rows []row, sign int, of func(row) any) (g any) {
	for _, r := range rows {
		if v := of(r); v != nil && (g == nil || sign*order(v, g) > 0) {
			g = v
		}
	}
	return g
}

func sum(rows []row) any {
	rows = filter(rows, func(r row) bool { return r.n != nil })
	if len(rows) == 0 {
		return nil
	}
	total := int64(0)
	for _, r := range rows {
		total += number(r.n)
	}
	return total
}

// aggregates are those that a state may have besides c, which counts.
var aggregates = []struct {
	text    string
	ordered bool
	of      func(rows []row) any
}{
	{"sum(n)", false, sum},
	{"min(n)", false, func(rows []row) any { return greatest(rows, -1, func(r row) any { return r.n }) }},
	{"max(k)", false, func(rows []row) any { return greatest(rows, 1, func(r row) any { return r.k }) }},
	{"count_if(n > 3)", false, func(rows []row) any { return len(filter(rows, func(r row) bool { return number(r.n) > 3 })) }},
	{"approx_count_distinct(k)", false, func(rows []row) any {
		return len(groups(filter(rows, func(r row) bool { return r.k != nil }), func(r row) any { return r.k }))
	}},
	{"avg(n)", false, func(rows []row) any {
		n := len(filter(rows, func(r row) bool { return r.n != nil }))
		if n == 0 {
			return nil
		}
		return float64(number(sum(rows))) / float64(n)
	}},
	{"collect(s)", true, func(rows []row) any {
		all := []string{}
		for _, r := range rows {
			all = append(all, r.s)
		}
		return all
	}},
}

// window is a shape of windows: in which a row lies, by start and end in nanoseconds. The rows are those of its group.
type window struct {
	text string
	of   func(r row, group []row) [][2]int64
}

func sliding(length, every int64) func(row, []row) [][2]int64 {
	length, every = length*1e9, every*1e9
	return func(r row, _ []row) (all [][2]int64) {
		for start := r.at - r.at%every; start > r.at-length; start -= every {
			all = append(all, [2]int64{start, start + length})
		}
		return all
	}
}

var windows = []window{
	{"", func(row, []row) [][2]int64 { return [][2]int64{{}} }},
	{"tumbling: 5s", sliding(5, 5)},
	{"sliding: 10s, every: 4s", sliding(10, 4)},
	{"session: 3s", func(r row, group []row) [][2]int64 {
		first, last, gap := r.at, r.at, int64(3e9)
		for range group { // each time takes in one more at least, or changes nothing
			for _, o := range group {
				if o.at > first-gap && o.at < last+gap {
					first, last = min(first, o.at), max(last, o.at)
				}
			}
		}
		return [][2]int64{{first, last + gap}}
	}},
}

// count puts a state behind a stream that counts its rows by k.
func (p *pipeline) count(s *stream) {
	p.text += fmt.Sprintf("  %s_k:\n    from: %s\n    steps:\n      - group_by: [k]\n      - aggregate: {c: count()}\n", s.name, s.name)
	p.states = append(p.states, table{s.name + "_k", s.byBatch, func(in []row) (all []string) {
		for k, rows := range groups(s.rows(in), func(r row) any { return r.k }) {
			all = append(all, object(map[string]any{"k": k, "c": len(rows)}))
		}
		return all
	}})
	if s.batched {
		p.counts = append(p.counts, s)
	}
}

// aggregate puts a drawn state behind a stream, and perhaps a stream that begins there.
func (p *pipeline) aggregate(t *rapid.T, s *stream) {
	w := windows[0]
	if s.timed {
		w = rapid.SampledFrom(windows).Draw(t, "window")
	}
	name := s.name + "_w"
	p.text += fmt.Sprintf("  %s:\n    from: %s\n    steps:\n", name, s.name)
	if w.text != "" {
		p.text += "      - window: {" + w.text + "}\n"
	}
	p.text += "      - group_by: [n, s]\n      - aggregate:\n          c: count()\n"
	used := aggregates[:0:0]
	for _, a := range aggregates {
		if (!a.ordered || s.ordered && !strings.HasPrefix(w.text, "session")) && rapid.Bool().Draw(t, a.text) {
			p.text += fmt.Sprintf("          x%d: %s\n", len(used), a.text)
			used = append(used, a)
		}
	}
	type key struct {
		n    any
		s    string
		span [2]int64
	}
	rowsOf := func(rows []row) map[key][]row {
		all := map[key][]row{}
		for k, group := range groups(rows, func(r row) key { return key{n: r.n, s: r.s} }) {
			for _, r := range group {
				for _, k.span = range w.of(r, group) {
					all[k] = append(all[k], r)
				}
			}
		}
		return all
	}
	p.states = append(p.states, table{name, s.byBatch, func(in []row) (all []string) {
		for k, rows := range rowsOf(s.rows(in)) {
			o := map[string]any{"n": k.n, "s": k.s, "c": len(rows)}
			if w.text != "" {
				o["window_start"] = time.Unix(0, k.span[0]).UTC()
			}
			if w.text != "" && w.text[0] != 't' { // only tumbling windows have no end in their rows
				o["window_end"] = time.Unix(0, k.span[1]).UTC()
			}
			for i, a := range used {
				o[fmt.Sprintf("x%d", i)] = a.of(rows)
			}
			all = append(all, object(o))
		}
		return all
	}})

	// What begins at the state: rows of windows that close, or new values. internal/test/differential covers retractions.
	if w.text == "" && !s.batched || !rapid.Bool().Draw(t, "goes on") {
		return
	}
	p.text += fmt.Sprintf("  %s_on:\n    from: %s\n    steps:\n      - to_events: new_values\n      - set: {k: s, n: c, s: '\"on\"'}\n", name, name)
	on := &stream{name: name + "_on", timed: w.text != "", batched: w.text == "", byBatch: s.byBatch || w.text == "", joined: s.joined, made: true, sources: s.sources}
	on.rows = func(in []row) (all []row) {
		for k, rows := range rowsOf(s.rows(in)) {
			if w.text != "" {
				all = append(all, row{at: k.span[1] - 1, k: k.s, n: int64(len(rows)), s: "on"})
				continue
			}
			for b := range groups(rows, func(r row) int { return r.batch }) {
				n := len(filter(rows, func(r row) bool { return r.batch <= b }))
				all = append(all, row{batch: b, k: k.s, n: int64(n), s: "on"})
			}
		}
		return all
	}
	p.streams = append(p.streams, on)
	p.count(on)
}

func object(fields map[string]any) string {
	text, err := json.Marshal(fields)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// began is the time of the first records. They come up to 10 s late, never more, so that no row is late however they are cut into batches.
var began = time.Date(2025, 12, 31, 23, 30, 0, 0, time.UTC)

// drawRecords draws the records of three partitions.
func drawRecords(t *rapid.T) map[string][]row {
	records := map[string][]row{}
	for _, part := range []string{"a/0", "a/1", "b/0"} {
		at := began
		for range rapid.IntRange(0, 8).Draw(t, part) {
			at = at.Add(time.Duration(rapid.IntRange(0, 8).Draw(t, "later")) * time.Second)
			records[part] = append(records[part], row{
				part: part, at: at.Add(-time.Duration(rapid.IntRange(0, 10).Draw(t, "late")) * time.Second).UnixNano(),
				k: rapid.SampledFrom([]any{"x", "y", "z", nil}).Draw(t, "k"), n: rapid.SampledFrom([]any{int64(-2), int64(3), int64(4), nil}).Draw(t, "n"),
				s: rapid.SampledFrom([]string{"", "x", "y x"}).Draw(t, "s"),
			})
		}
	}
	return records
}

// cut draws the batches that the records come in, and returns the rows with the batches that bring them, in the engine's order, and the
// records of each batch as a test has them.
func cut(t *rapid.T, records map[string][]row) (in []row, batches []string) {
	records = maps.Clone(records)
	n := rapid.IntRange(1, 4).Draw(t, "batches")
	for b := range n {
		var parts []string
		for _, part := range []string{"a/0", "a/1", "b/0"} {
			rest := records[part]
			take := len(rest)
			if b < n-1 {
				take = rapid.IntRange(0, len(rest)).Draw(t, "take")
			}
			var docs []string
			for _, r := range rest[:take] {
				r.batch = b
				in = append(in, r)
				docs = append(docs, object(map[string]any{"k": r.k, "n": r.n, "s": r.s, "at": time.Unix(0, r.at).UTC()}))
			}
			records[part] = rest[take:]
			parts = append(parts, fmt.Sprintf("%s: [%s]", part, strings.Join(docs, ", ")))
		}
		batches = append(batches, "{"+strings.Join(parts, ", ")+"}")
	}
	return in, batches
}

// tests writes the test: the batches, and one more that closes all windows and has the expected states.
func tests(batches, states []string) string {
	text := "tests:\n  - name: drawn\n" + tables + "    batches:\n"
	for _, b := range batches {
		text += "      - records: " + b + "\n"
	}
	return text + "      - watermark: \"2025-12-31T23:59:00Z\"\n        expect:\n          states:\n" + strings.Join(states, "")
}
