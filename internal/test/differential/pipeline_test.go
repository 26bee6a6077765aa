package differential

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
)

// row is a row of any relation in Go.
type row struct {
	ID   int64
	G, V *int64
}

// relation is the same stream in YAML, in Go and in SQL. Its rows have the integer fields id, g and v. The SQL table is
// recomputed from all input after each batch. It has further columns, which are valid as the fields below say.
type relation struct {
	name, operator string
	query          string // fills the table; it begins with the list of columns
	prepare        string // statements that run before that
	rows           engine.Updating[row]
	traits
}

type traits struct {
	// appendOnly makes the column batch valid: the txid that emits the row.
	appendOnly bool
	// ordered makes seq valid: the position of the row's record in its source.
	ordered bool
	// A clock makes t valid, the event time in milliseconds, and late: whether the row can be late. One millisecond
	// stands for the nanosecond by which the result of a window precedes its end.
	clock clock
	// results says that event times can be those of results, and not only those of records.
	results bool
	joins   int // bounds the size of the results
}

// stream returns an append-only relation.
func (r relation) stream() engine.Stream[row] { return engine.NewValues(r.rows) }

func (t traits) unordered() traits {
	t.ordered = false
	return t
}

func (t traits) untimed() traits {
	t.ordered, t.clock = false, 0
	return t
}

func (t traits) updating() traits {
	t.appendOnly = false
	return t.untimed()
}

// ofResults returns the traits of the results of an operator that goes by event time.
func (t traits) ofResults() traits {
	t.results = true
	return t.unordered()
}

// clock is a set of sources, as bits, and stands for the least of their watermarks. It is 0 without event time.
type clock int

// at is the watermark by which a batch goes.
func (c clock) at(batch string) string {
	return fmt.Sprintf("(SELECT mark%d FROM batches WHERE txid = %s)", c, batch)
}

// reaches is the first txid from a batch on whose watermark is at least t. It is null if there has been none.
func (c clock) reaches(t, batch string) string {
	return fmt.Sprintf("(SELECT min(txid) FROM batches WHERE mark%d >= %s AND txid >= %s)", c, t, batch)
}

// onTime selects the rows of a relation that are not before the watermark.
func (c clock) onTime(r relation) string {
	return fmt.Sprintf("(SELECT * FROM %s WHERE NOT (late AND t < %s))", r.name, c.at("batch"))
}

// lastBatch is the current txid. The timestamps of batches are a second apart.
const lastBatch = "(SELECT max(txid) FROM batches)"

// pipeline is a generated pipeline.
type pipeline struct {
	r         *rand.Rand
	seed      uint64
	relations []relation // the first are the sources
	checks    []check    // the first are those of the relations, in their order
	operator  string     // that is being added
	prepared  string     // its relation.prepare
	// punctual keeps the input free of late records. How sessions treat those cannot be said in a plain query.
	punctual bool
	// settled keeps the input from changing a row of a table once a watermark is settlesAfter past its time.
	settled bool

	states, streams strings.Builder // in YAML
	golang          *engine.Pipeline
	records         map[string]engine.Stream[record] // by the name of a source's relation
	static          *engine.Table[int64, record]     // nil until it is used
}

var sources = []string{"a", "b"}

// operators add a relation that reads in, or nothing if they cannot read it.
var operators = []struct {
	name   string
	weight int
	add    func(p *pipeline, in relation)
}{
	{"filter", 1, (*pipeline).filter},
	{"set", 1, (*pipeline).set},
	{"flat_map", 1, (*pipeline).flatMap},
	{"repartition", 1, (*pipeline).repartition},
	{"union", 2, (*pipeline).union},
	{"table", 3, (*pipeline).table},
	{"dedup", 3, (*pipeline).dedup},
	{"aggregate", 2, (*pipeline).aggregate},
	{"batch aggregate", 1, (*pipeline).batchAggregate},
	{"total", 2, (*pipeline).total},
	{"top_n", 3, (*pipeline).topN},
	{"over", 1, (*pipeline).overRows},
	{"over in event time", 2, (*pipeline).over},
	{"tumbling or sliding window", 4, (*pipeline).fixedWindow},
	{"window over a table", 3, (*pipeline).windowOverTable},
	{"sessions over a table", 4, (*pipeline).sessionsOverTable},
	{"count windows over a table", 3, (*pipeline).countWindowsOverTable},
	{"over over a table", 3, (*pipeline).overOverTable},
	{"interval join over a table", 4, (*pipeline).intervalJoinOverTable},
	{"dedup over a table", 2, (*pipeline).dedupOverTable},
	{"as-of lookup over a table", 3, (*pipeline).asOfOverTable},
	{"expiring aggregate", 3, (*pipeline).expiringAggregate},
	{"table of current rows", 2, (*pipeline).currentRows},
	{"session", 3, (*pipeline).session},
	{"count window", 2, (*pipeline).countWindow},
	{"unbounded join", 3, (*pipeline).join},
	{"interval join", 5, (*pipeline).intervalJoin},
	{"batch join", 1, (*pipeline).batchJoin},
	{"static lookup", 1, (*pipeline).staticLookup},
	{"table lookup", 1, (*pipeline).tableLookup},
	{"as-of lookup", 3, (*pipeline).asOfLookup},
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func generate(r *rand.Rand) *pipeline {
	p := &pipeline{r: r, golang: engine.New("differential"), operator: "source", records: map[string]engine.Stream[record]{}}
	if r.IntN(3) > 0 {
		engine.PureFunctions(p.golang)
	}
	for i, name := range sources {
		records := engine.From(p.golang, name, file.Paths(name), codec.StdJSON[record]()).
			EventTime(func(r record) time.Time { return time.Unix(r.At, 0) }, lateness*time.Second)
		p.records[p.name("")] = records
		rows := engine.Map(records, func(r record) row { return row{r.ID, r.G, r.V} })
		p.add(traits{appendOnly: true, ordered: true, clock: 1 << i}, engine.Inserts(rows),
			"(seq, batch, t, late, id, g, v) SELECT seq, batch, t, true, id, g, v FROM "+name, name,
			"keep: [id, g, v, at]")
	}
	var choices []int
	for i, op := range operators {
		for range op.weight {
			choices = append(choices, i)
		}
	}
	for n := 4 + r.IntN(4); len(p.relations) < n; {
		op := operators[pick(r, choices...)]
		p.operator = op.name
		op.add(p, p.relations[max(r.IntN(len(p.relations)), r.IntN(len(p.relations)))])
	}
	p.addChecks()
	return p
}

func (p *pipeline) yaml() string {
	text := "pipeline: differential\nsources:\n"
	for _, s := range sources {
		text += fmt.Sprintf("  %s: {file: {paths: [%[1]s]}, decode: json, "+
			"types: {id: int, g: int, v: int, at: timestamp_s}, time: {field: at, lateness: %ds}}\n", s, lateness)
	}
	if p.states.Len() > 0 {
		text += "states:\n" + p.states.String()
	}
	return text + "streams:\n" + p.streams.String()
}

// sql recomputes all relations.
func (p *pipeline) sql() string {
	var b strings.Builder
	for _, r := range p.relations {
		fmt.Fprintf(&b, "%sDELETE FROM %s; INSERT INTO %[2]s %s;\n", r.prepare, r.name, r.query)
	}
	return b.String()
}

// name returns that of the next relation, with a suffix.
func (p *pipeline) name(suffix string) string { return fmt.Sprintf("r%d%s", len(p.relations), suffix) }

// stream adds a stream to the YAML file.
func (p *pipeline) stream(name, from string, steps ...string) {
	fmt.Fprintf(&p.streams, "  %s:\n    from: %s\n    steps:\n      - %s\n", name, from,
		strings.Join(steps, "\n      - "))
}

// keep is the last step of most relations.
const keep = "keep: [id, g, v]"

// add adds a relation in Go, in SQL and in YAML.
func (p *pipeline) add(t traits, rows engine.Updating[row], query, from string, steps ...string) {
	p.stream(p.name(""), from, steps...)
	p.relations, p.prepared = append(p.relations, relation{p.name(""), p.operator, query, p.prepared, rows, t}), ""
}

// prepare adds statements that run after each batch, before the next relation is computed.
func (p *pipeline) prepare(statements string) { p.prepared += statements + ";\n" }

// other returns a relation for which ok is true. ok is true for the sources.
func (p *pipeline) other(ok func(relation) bool) relation {
	for {
		if r := pick(p.r, p.relations...); ok(r) {
			return r
		}
	}
}

// field is a field that rows are grouped or joined by.
type field struct {
	name string
	of   func(row) *int64
}

var (
	byID = field{"id", func(r row) *int64 { return &r.ID }}
	byG  = field{"g", func(r row) *int64 { return r.G }}
	byV  = field{"v", func(r row) *int64 { return r.V }}
)

func coalesce(x *int64, otherwise int64) int64 {
	if x == nil {
		return otherwise
	}
	return *x
}

// apply returns f of x, or null for null.
func apply(x *int64, f func(int64) int64) *int64 {
	if x == nil {
		return nil
	}
	return new(f(*x))
}

func absMod3(x int64) int64 { return max(x, -x) % 3 }

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }
