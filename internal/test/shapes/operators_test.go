package shapes

import (
	"bytes"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/op/longlist"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// operators declares operators that store a T. Each line of their results begins with the name of their state.
type operators[T version[T]] struct {
	s       *service
	in      engine.Stream[T]
	results []engine.Stream[string]
}

func newOperators[T version[T]](s *service, in engine.Stream[payment]) *operators[T] {
	return &operators[T]{s: s, in: engine.Map(in, (*new(T)).of)}
}

func (o *operators[T]) add(results engine.Stream[string]) { o.results = append(o.results, results) }
func (o *operators[T]) key(v T) int64                     { return o.s.key(v.meaning()) }
func (o *operators[T]) time(v T) time.Time                { return o.s.time(v.meaning()) }
func (o *operators[T]) groups() engine.Grouped[int64, T]  { return engine.GroupBy(o.in, o.key) }

// sparse has few values of the key 0, so that a join with it has few pairs.
func (o *operators[T]) sparse() engine.Stream[T] {
	return o.in.Filter(func(v T) bool { return o.key(v)%3 == 1 || v.meaning().N%o.s.round == 0 })
}

func self[T any](v T) T              { return v }
func number[T version[T]](v T) int64 { return v.meaning().N }
func sum[T version[T]](a, b T) T     { return a.of(a.meaning().plus(b.meaning())) }

func line[T version[T]](name string, values ...T) string {
	text := []byte(name)
	for _, v := range values {
		text = fmt.Append(text, " ", v.meaning())
	}
	return string(text)
}

func (*operators[T]) pair(name string) func(T, *T) string {
	return func(a T, b *T) string {
		if b == nil {
			return line(name, a)
		}
		return line(name, a, *b)
	}
}

func (o *operators[T]) values(name string, values engine.Stream[T]) {
	o.add(engine.Map(values, func(v T) string { return line(name, v) }))
}

func (o *operators[T]) custom(g engine.Grouped[int64, T], name string, a agg.Aggregation[T]) *engine.State[int64] {
	rows := engine.Aggregate(g, name, a)
	o.add(engine.Map(engine.Updates[T](rows), func(r engine.Result[int64, T]) string { return line(name, r.Value) }))
	return rows
}

type accumulators[T any] struct {
	First agg.First[T]
	Least agg.MinBy[T, int64]
	Few   agg.FirstN[T] `trident:",n=3"`
	All   agg.Collect[T]
}

type collected[T any] struct {
	First, Least T
	Few, All     []T
}

func (o *operators[T]) builtIn(g engine.Grouped[int64, T], name string) {
	rows := engine.Aggregate(g, name, agg.Fields(func(a *accumulators[T], v T) {
		a.First.Add(v)
		a.Least.Add(v, number(v))
		a.Few.Add(v)
		a.All.Add(v)
	}))
	o.add(engine.Map(engine.Updates[collected[T]](rows), func(r engine.Result[int64, collected[T]]) string {
		return line(name, slices.Concat([]T{r.Value.First, r.Value.Least}, r.Value.Few, r.Value.All)...)
	}))
}

func (o *operators[T]) aggregates() {
	in := func(w window.Windows) engine.Grouped[int64, T] { return engine.GroupByWindow(o.in, w, o.key, "key") }
	fold := agg.Fold("sum", func() T { return (*new(T)).of(payment{}) }, sum[T])
	o.custom(o.groups(), "fold", fold)
	o.custom(o.groups(), "combine", agg.Combine("sum", self[T], sum[T]))
	o.custom(o.groups(), "expiring", agg.Reduce("sum", sum[T])).TTL(3 * time.Second)
	o.custom(in(window.Sliding(2*time.Hour, time.Hour)), "sliding", fold)
	o.custom(in(window.Session(time.Minute)), "sessions", fold)
	o.custom(in(window.Count(1000)), "counted", fold)
	o.builtIn(o.groups(), "cells")
	o.builtIn(in(window.Session(time.Minute)), "session_cells")
	o.builtIn(in(window.Count(1000)), "counted_cells")
}

func (o *operators[T]) tables() {
	first := o.in.Filter(func(v T) bool { return number(v) < o.s.round })
	latest := engine.Latest(first, "latest", o.key).History(48 * time.Hour)
	o.add(engine.Lookup(o.in, latest, o.key, o.pair("latest")))
	o.add(engine.LookupAsOf(o.in, latest, "asof", o.key, o.pair("asof")))

	// An update leaves out two columns, which the table must take from the stored row.
	events := engine.Map(o.in, func(v T) codec.ChangeEvent[T] {
		e := codec.ChangeEvent[T]{Op: codec.OpInsert, LSN: 1 + number(v), After: codec.RowImage[T]{Valid: true, Row: v}}
		if number(v) >= o.s.round {
			e.Op = codec.OpUpdate
			e.After.Missing = []string{"cents", "wallet"}
		}
		return e
	})
	position := func(v T) int64 { return number(v) % o.s.round }
	captured := engine.Capture(events, "captured", position, "n").Remove(func(v T) bool { return position(v) == 1 })
	o.add(engine.Lookup(o.in, captured, position, o.pair("captured")))

	persist := func(_ *engine.Batch, values []T, kv *engine.KV[int64, T], emit func(T)) error {
		for _, v := range values {
			old, found, err := kv.Get(o.key(v))
			if found {
				emit(old)
			}
			if err == nil {
				err = kv.Set(o.key(v), v)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	o.values("persisted", engine.PartitionPersistEmit(o.in, "persisted", persist))
}

func (o *operators[T]) joins() {
	inner := func(a, b T) string { return line("inner.join", a, b) }
	o.add(engine.Join(o.in, o.sparse(), time.Hour, o.key, o.key, inner).Name("inner"))
	o.add(engine.LeftJoin(o.in, o.sparse(), time.Hour, o.key, o.key, o.pair("left.join")).Name("left"))
	o.values("anti.join", engine.AntiJoin(o.in, o.sparse(), time.Hour, o.key, o.key).Name("anti"))
}

func (o *operators[T]) ranked(name string, u engine.Updating[engine.Ranked[T]]) {
	o.add(engine.Map(engine.NewValues(u), func(r engine.Ranked[T]) string { return line(name, r.Row) }))
}

func (o *operators[T]) framed(name string, s engine.Stream[engine.Framed[T, int64]]) {
	o.add(engine.Map(s, func(f engine.Framed[T, int64]) string { return fmt.Sprint(line(name, f.Row), f.Value) }))
}

func (o *operators[T]) changes(name string, s engine.Stream[engine.Change[T]]) {
	o.add(engine.Map(s, func(c engine.Change[T]) string { return line(name, c.Row) + string(c.Op) }))
}

// rewritable has each operator whose stored values a migration can rewrite.
func rewritable[T version[T]](s *service, in engine.Stream[payment]) []engine.Stream[string] {
	o := newOperators[T](s, in)
	o.aggregates()
	o.tables()
	o.joins()
	o.values("dedup", engine.Dedup(o.in, "dedup", o.key))
	o.framed("over", engine.Over[int64](o.groups(), "over", engine.Frame{Rows: 50}, engine.Min("n", number[T])))
	rows := engine.Inserts(o.in)
	o.ranked("top", engine.TopN(engine.GroupRows(rows, o.key), "top", 3, engine.Descending(number[T])))
	o.add(engine.NewValues(engine.LeftJoinRows(rows, engine.Inserts(o.sparse()), "pairs", o.key, o.key, o.pair("pairs"))))
	// The second round repeats each row, which is a change only if the stored one differs.
	repeated := engine.Map(o.in, func(v T) T { return v.of(s.paymentAt(number(v) % s.round)) })
	o.changes("upserts", engine.Upserts(engine.Inserts(repeated), "upserts", number[T]))
	return o.results
}

var rewritableStates = strings.Fields(`fold combine expiring sliding sessions counted cells session_cells counted_cells
	latest asof captured persisted inner.join left.join anti.join over top pairs upserts`)

// retracting has each operator that finds stored rows by their encodings.
func retracting[T version[T]](s *service, in engine.Stream[payment]) []engine.Stream[string] {
	o := newOperators[T](s, in)
	table := engine.Latest(o.in, "latest", o.key).History(48 * time.Hour)
	rows := engine.FromTable(table)
	group := func(v T) int64 { return o.key(v) % 3 }
	groups := engine.GroupRows(rows, group)
	order := engine.Ascending(number[T])
	o.ranked("top", engine.TopN(groups, "top", 3, order))
	ties := engine.Ranks{N: 2, Ties: engine.KeepTies}
	o.ranked("ties", engine.TopRanks(engine.GroupRows(engine.Inserts(o.in), o.key), "ties", ties, engine.Descending(number[T])))
	o.values("spaced", engine.NewValues(engine.DedupRows(groups, "spaced", engine.Ascending(o.time), time.Second)))
	o.add(engine.NewValues(engine.LeftJoinRows(rows, rows, "pairs", group, group, o.pair("pairs"))))
	o.add(engine.NewValues(engine.LookupRowsAsOf(rows, table, "asof", o.key, o.time, 0, o.pair("asof"))))
	o.framed("over", engine.NewValues(engine.OverRows[int64](groups, "over", order, engine.Frame{}, engine.Min("n", number[T]))))
	o.changes("changes.inputs", engine.Changes(rows, "changes"))
	o.changes("upserts", engine.Upserts(rows, "upserts", group))
	distinct := engine.CountDistinct("n", self[T])
	o.add(counts("distinct", engine.AggregateRows(groups, "distinct", distinct)))
	hours := engine.WindowsBy(o.time, window.Tumbling(time.Hour))
	o.add(counts("hourly", engine.AggregateWindows(groups, "hourly", hours, distinct)))
	o.add(counts("sketch", engine.Aggregate(o.groups(), "sketch", agg.DistinctOf("n", self[T]))))
	return o.results
}

var retractingStates = strings.Fields("top ties spaced pairs asof over changes.inputs upserts distinct hourly sketch")

func counts(name string, rows *engine.State[int64]) engine.Stream[string] {
	return engine.Map(engine.Updates[int64](rows), func(r engine.Result[int64, int64]) string {
		return fmt.Sprint(name, " ", r.Key, r.Value)
	})
}

// expectStates checks that a message names each state, and that each has results.
func expectStates(t *testing.T, states []string, message string, output []string) {
	t.Helper()
	for _, name := range states {
		// The causes leave out joins and the end of a long list. The advised migration names those.
		cause := regexp.MustCompile(`(?m)^  (state|each of states) ([^:]* )?` + regexp.QuoteMeta(name) + `\b[^:]*: in its `)
		if message != "" && !cause.MatchString(message) {
			expectText(t, message, `"`+name+`"`)
		}
		if !slices.ContainsFunc(output, func(l string) bool { return strings.HasPrefix(l, name+" ") }) {
			t.Errorf("%s has no results", name)
		}
	}
}

func TestEditsWithoutInput(t *testing.T) {
	t.Run("reordered", func(t *testing.T) { testRewrite[reordered](t, 40, "") })
	t.Run("grown", func(t *testing.T) { testRewrite[grown](t, 40, "Accept: true", "field tip is added") })
	t.Run("reworked", func(t *testing.T) {
		testRewrite[reworked](t, 40, "engine.Convert(", "field wallet.Balance is removed")
	})
}

func TestEditOfLargeStates(t *testing.T) {
	if !testenv.Full() {
		t.Skip("only in a full run")
	}
	testRewrite[reworked](t, largeRound, "engine.Convert(")
}

// largeRound is enough for all the layouts that expectLayouts lists.
const largeRound = 1600

func testRewrite[T version[T]](t *testing.T, round int64, decision string, fields ...string) {
	t.Parallel()
	s := newService(t, round)
	s.run(rewritable[original])
	if round == largeRound {
		s.expectLayouts()
	}
	s.deleteInput()
	var opts []engine.PipelineOption
	var message string
	if decision != "" {
		message = s.refusal(rewritable[T])
		expectText(t, message, append(fields, decision)...)
		opts = append(opts, advised[T](t, message))
	}
	got := s.finish(rewritable[T], opts...)
	expectLines(t, got, unedited(t, round, rewritable[T]))
	if decision == "Accept: true" { // a field within JSON needs no decision
		message = ""
	}
	expectStates(t, rewritableStates, message, got)
	s.verify(rewritable[T])
}

// expectLayouts checks that the store has the layouts that operators use only for many rows.
func (s *service) expectLayouts() {
	db := s.open()
	defer db.Close() //nolint:errcheck // it only reads
	snap, err := db.Snapshot()
	if err != nil {
		s.t.Fatal(err)
	}
	defer snap.Close() //nolint:errcheck // it only reads
	expect := func(layout string, matches func(key, val []byte) bool, states ...string) {
		for _, name := range states {
			at, err := pebblestate.ReadStored(snap, name, nil, func(key, val []byte) bool { return !matches(key, val) })
			if at == nil {
				s.t.Errorf("%s has no %s: %v", name, layout, err)
			}
		}
	}
	expect("index", func(key, _ []byte) bool { return state.IsIndexKey(key) },
		"left.join", "latest.index", "asof.index", "over.index", "pairs.index", "expiring.ttl")
	expect("segments", func(key, _ []byte) bool { return bytes.Contains(key, []byte("segments")) }, "inner.join")
	expect("pages", func(key, _ []byte) bool { return index.IsPageKey(key) }, "left.join", "sessions.open")
	expect("chunks", func(_, val []byte) bool { return bytes.HasPrefix(val, []byte(longlist.NodeMark)) },
		"session_cells.open", "counted_cells.open")
}

func (s *service) open() *pebblestate.DB {
	o := pebblestate.Options{Dir: filepath.Join(s.dir, "payments"), Pipeline: "payments"}
	db, err := pebblestate.Open(s.t.Context(), o)
	if err != nil {
		s.t.Fatal(err)
	}
	return db
}

func TestEditsOfRetractedRows(t *testing.T) {
	t.Run("reordered", testRebuild[reordered])
	t.Run("grown", testRebuild[grown])
	t.Run("reworked", testRebuild[reworked])
}

func testRebuild[T version[T]](t *testing.T) {
	t.Parallel()
	const round = 20
	s := newService(t, round)
	s.run(retracting[original])
	message := s.refusal(retracting[T], engine.WithMigration(engine.Migration{Name: "edit", Accept: true}))
	got := s.finish(retracting[T], advised[T](t, message))
	want := unedited(t, round, retracting[T])
	expectLines(t, got, want)
	expectStates(t, retractingStates, message, got)

	// Without the input, the operators that need it can only start from what is left of it.
	s = newService(t, round)
	s.run(retracting[original])
	s.deleteInput()
	message = s.refusal(retracting[T])
	expectText(t, message, "FromInput: true", "would lose history")
	before := len(s.output())
	got = s.finish(retracting[T], advised[T](t, message))
	// The distinct counts are filled from the table's stored rows, so the second round does not change them.
	expectLines(t, linesOf("distinct", got), linesOf("distinct", want))
	changing := slices.DeleteFunc(slices.Clone(retractingStates), func(name string) bool { return name == "distinct" })
	expectStates(t, changing, "", s.output()[before:])
}

// linesOf returns the results of one state.
func linesOf(name string, output []string) []string {
	return slices.DeleteFunc(slices.Clone(output), func(l string) bool { return !strings.HasPrefix(l, name+" ") })
}
