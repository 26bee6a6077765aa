package differential

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/window"
)

// This file holds the operators that only the Go API has. Most of them depend on the order of the rows or on the
// boundaries of batches, so they read an ordered relation.

// item is a row in which 0 replaces null.
type item struct{ ID, G, V int64 }

func (i item) String() string { return fmt.Sprint(i.ID, i.G, i.V) }
func itemID(i item) int64     { return i.ID }
func itemG(i item) int64      { return i.G }
func itemV(i item) int64      { return i.V }

// itemText is item.String in SQL.
const itemText = "concat_ws(' ', id, g, v)"

// items is a stream of items, and their table in SQL.
type items struct {
	engine.Stream[item]
	table string
	clock clock
}

func (p *pipeline) items() items {
	in := p.other(func(r relation) bool { return r.ordered })
	s := engine.Map(in.stream(), func(r row) item { return item{r.ID, coalesce(r.G, 0), coalesce(r.V, 0)} })
	return items{s, "(SELECT " + hidden + ", id, coalesce(g, 0) AS g, coalesce(v, 0) AS v FROM " + in.name + ")", in.clock}
}

// numbered returns the items with the column n, which counts those of each key in the given order.
func (in items) numbered(key, order string) string {
	return fmt.Sprintf("(SELECT *, row_number() OVER (PARTITION BY %s ORDER BY %s) AS n FROM %s)", key, order, in.table)
}

// goOperators each add a check to the Go pipeline.
var goOperators = []struct {
	name string
	add  func(p *pipeline, in items)
}{
	{"batch minimum or maximum", (*pipeline).extreme},
	{"batch sort and limit", (*pipeline).limit},
	{"partition aggregate", (*pipeline).partitions},
	{"aggregate in order", (*pipeline).inOrder},
	{"state query", (*pipeline).stateQuery},
	{"partition persist", (*pipeline).persist},
	{"multi reduce", (*pipeline).multiReduce},
	{"late values", (*pipeline).lateValues},
	{"window in batch time", (*pipeline).batchTimeWindow},
	{"bad records", (*pipeline).badRecords},
}

// expect requires that the values of s, as fmt.Sprint prints them, are the texts that a query selects.
func expect[T any](p *pipeline, s engine.Stream[T], query string, args ...any) {
	name := fmt.Sprint("go", len(p.checks))
	texts := engine.Map(s, func(v T) string { return fmt.Sprint(v) })
	engine.Aggregate(engine.GroupBy(texts, func(text string) string { return text }), name, agg.Count[string]("n"))
	query = "WITH texts(x) AS (" + fmt.Sprintf(query, args...) + ") SELECT json_quote('' || x), count(*) FROM texts GROUP BY x"
	p.checks = append(p.checks, check{state: name, query: query, operator: p.operator})
}

// extreme requires the first of equal values.
func (p *pipeline) extreme(in items) {
	byV := func(a, b item) int { return cmp.Compare(a.V, b.V) }
	var out engine.Stream[item]
	kind := p.r.IntN(4)
	switch kind {
	case 0:
		out = in.BatchMin(byV)
	case 1:
		out = in.BatchMax(byV)
	case 2:
		out = engine.BatchMinBy(in.Stream, itemV)
	default:
		out = engine.BatchMaxBy(in.Stream, itemV)
	}
	expect(p, out, "SELECT %s FROM %s WHERE n = 1", itemText, in.numbered("batch", []string{"v", "v DESC"}[kind%2]+", seq"))
}

// limit requires that sorting is stable.
func (p *pipeline) limit(in items) {
	n, key, order := 1+p.r.IntN(3), "batch", "seq"
	var out engine.Stream[item]
	switch p.r.IntN(4) {
	case 0:
		out = in.BatchLimit(n)
	case 1:
		out, order = engine.BatchSortBy(in.Stream, itemG).BatchLimit(n), "g, seq"
	case 2:
		out, order = in.BatchSort(func(a, b item) int { return cmp.Compare(b.G, a.G) }).BatchLimit(n), "g DESC, seq"
	default:
		out, key = engine.BatchLimitBy(engine.GroupBy(in.Stream, itemG), n), "batch, g"
	}
	expect(p, out, "SELECT %s FROM %s WHERE n <= %d", itemText, in.numbered(key, order), n)
}

// partitions collects the values of each partition, which must keep their order.
func (p *pipeline) partitions(in items) {
	key, table := "batch", in.table
	var out engine.Stream[item]
	switch p.r.IntN(5) {
	case 0:
		out = in.Global()
	case 1:
		out = in.BatchGlobal(3).IdentityPartition()
	case 2:
		out = engine.PartitionBy(in.Stream, itemID, 1).Parallelism(1)
	case 3:
		out, key = in.Partition(3, func(i item) int { return int(absMod3(i.V)) }), "batch, abs(v) % 3"
	default:
		out, key, table = in.Broadcast(2), "batch, n", table+" JOIN ints ON n IN (0, 1)"
	}
	expect(p, engine.PartitionAggregate[[]int64](out, agg.CollectOf("all", itemV)),
		"SELECT '[' || group_concat(v, ' ' ORDER BY seq) || ']' FROM %s GROUP BY %s", table, key)
}

// inOrder checks an aggregate that depends on the order of its values, after each batch that changes a group.
func (p *pipeline) inOrder(in items) {
	const (
		first = "SELECT v FROM seen ORDER BY %s LIMIT 1"
		list  = "SELECT '[' || group_concat(v, ' ' ORDER BY seq) || ']' FROM (SELECT * FROM seen ORDER BY %s LIMIT %d)"
		text  = "SELECT group_concat(v, ';' ORDER BY seq) || ';' FROM seen"
	)
	textOf := func(i item) string { return fmt.Sprint(i.V, ";") }
	switch p.r.IntN(10) {
	case 0:
		expectUpdates[int64](p, in, agg.FirstOf("x", itemV), fmt.Sprintf(first, "seq"))
	case 1:
		expectUpdates[int64](p, in, agg.LastOf("x", itemV), fmt.Sprintf(first, "seq DESC"))
	case 2:
		expectUpdates[int64](p, in, agg.MinByOf("x", itemV, itemID), fmt.Sprintf(first, "id, seq"))
	case 3:
		expectUpdates[int64](p, in, agg.MaxByOf("x", itemV, itemID), fmt.Sprintf(first, "id DESC, seq"))
	case 4:
		expectUpdates[[]int64](p, in, agg.CollectOf("x", itemV), fmt.Sprintf(list, "seq", -1))
	case 5:
		expectUpdates[[]int64](p, in, agg.FirstNOf("x", 2, itemV), fmt.Sprintf(list, "seq", 2))
	case 6:
		expectUpdates[[]int64](p, in, agg.LastNOf("x", 2, itemV), fmt.Sprintf(list, "seq DESC", 2))
	case 7:
		expectUpdates[string](p, in, agg.Combine("x", textOf, func(a, b string) string { return a + b }), text)
	case 8:
		fold := agg.Fold("x", func() string { return "" }, func(a string, i item) string { return a + textOf(i) })
		expectUpdates[string](p, in, fold, text)
	default:
		expectUpdates[item](p, in, agg.Reduce("x", func(a, b item) item { return item{a.ID, b.G, a.V + b.V} }),
			"SELECT concat_ws(' ', (SELECT id FROM seen ORDER BY seq LIMIT 1), max(g), sum(v)) FROM seen")
	}
}

// expectUpdates checks the updates of an aggregate by g. query computes it from the table seen.
func expectUpdates[R any](p *pipeline, in items, a agg.Aggregation[item], query string) {
	updates := engine.Updates[R](engine.Aggregate(engine.GroupBy(in.Stream, itemG), "in_order", a))
	expect(p, engine.Map(updates, func(r engine.Result[int64, R]) string { return fmt.Sprintf("%d %v", r.Key, r.Value) }),
		`SELECT g || ' ' || (WITH seen AS (SELECT * FROM %s WHERE g = o.g AND batch <= o.batch) %s)
		FROM (SELECT DISTINCT batch, g FROM %[1]s) o`, in.table, query)
}

// withCount returns an item whose v is a count that was looked up.
func withCount(i item, n *int64) item { return item{i.ID, i.G, coalesce(n, 0)} }

// expectCounts requires that each item has found the number of counted items with its id, up to its own batch.
func (p *pipeline) expectCounts(found engine.Stream[item], in, counted items) {
	expect(p, found, "SELECT concat_ws(' ', id, g, (SELECT count(*) FROM %s WHERE id = l.id AND batch <= l.batch)) FROM %s l",
		counted.table, in.table)
}

func (p *pipeline) stateQuery(in items) {
	counted := p.items()
	counts := engine.Aggregate(engine.GroupBy(counted.Stream, itemID), "counts", agg.Count[item]("n"))
	p.expectCounts(engine.StateQuery(in.Stream, counts, itemID, withCount), in, counted)
}

func (p *pipeline) persist(in items) {
	count := func(_ *engine.Batch, all []item, counts *engine.KV[int64, int64], emit func(item)) error {
		for _, i := range all {
			n, _, err := counts.Get(i.ID)
			if err = errors.Join(err, counts.Set(i.ID, n+1)); err != nil {
				return err
			}
			emit(item{i.ID, i.G, n + 1})
		}
		return nil
	}
	if p.r.IntN(2) == 0 {
		expect(p, engine.PartitionPersistEmit(in.Stream, "counts", count),
			"SELECT concat_ws(' ', id, g, n) FROM %s", in.numbered("id", "seq"))
		return
	}
	counted := p.items()
	engine.PartitionPersist(counted.Stream, "counts", func(b *engine.Batch, all []item, counts *engine.KV[int64, int64]) error {
		return count(b, all, counts, func(item) {})
	})
	p.expectCounts(engine.Lookup(in.Stream, engine.RowsOf[int64, int64](p.golang, "counts"), itemID, withCount), in, counted)
}

func (p *pipeline) multiReduce(in items) {
	other := p.items()
	left, right := engine.Inner(engine.GroupBy(in.Stream, itemG)), engine.Outer(engine.GroupBy(other.Stream, itemG))
	out := engine.MultiReduce(func(_ *engine.Batch, g *engine.Group[int64], emit func(item)) error {
		emit(item{left.Rows(g)[0].ID, g.Key, int64(len(right.Rows(g)))})
		return nil
	}, left, right)
	expect(p, out, "SELECT concat_ws(' ', id, g, (SELECT count(*) FROM %s WHERE g = l.g AND batch = l.batch)) FROM %s l WHERE n = 1",
		other.table, in.numbered("batch, g", "seq"))
}

func (p *pipeline) lateValues(in items) {
	groups := engine.GroupByWindow(in.Stream, window.Tumbling(time.Second), itemG, "g")
	engine.Aggregate(groups, "on_time", agg.Count[item]("n"))
	expect(p, engine.LateOf(groups), "SELECT %s FROM %s WHERE t + 1000 <= %s", itemText, in.table, in.clock.at("batch"))
}

// batchTimeWindow relies on batches being a second apart: each window has one batch, and the next batch closes it.
func (p *pipeline) batchTimeWindow(in items) {
	groups := engine.GroupByWindow(in.Stream, window.Tumbling(time.Second).ByBatchTime(), itemG, "g")
	closed := engine.Closed[int64](engine.Aggregate(groups, "per_second", agg.SumOf("v", itemV)))
	expect(p, engine.Map(closed, func(r engine.Result[int64, int64]) [2]int64 { return [2]int64{r.Key, r.Value} }),
		"SELECT format('[%%d %%d]', g, sum(v)) FROM %s WHERE batch < %s GROUP BY batch, g", in.table, lastBatch)
}

// picky is the step of badRecords.
const picky = "picky"

// badRecords requires that a row on which a function fails or panics is rejected once, by its own batch.
func (p *pipeline) badRecords(in items) {
	check := func(i item) error {
		switch absMod3(i.V) {
		case 1:
			return errors.New("failed")
		case 2:
			panic("crashed")
		}
		return nil
	}
	var out engine.Stream[item]
	switch p.r.IntN(3) {
	case 0:
		out = engine.TryMap(in.Stream, func(_ *engine.Batch, i item) (item, error) { return i, check(i) })
	case 1:
		out = in.TryFilter(func(_ *engine.Batch, i item) (bool, error) { return true, check(i) })
	default:
		out = engine.Process(in.Stream, func(_ *engine.Batch, i item, emit func(item)) error {
			emit(i) // dropped if the call fails
			return check(i)
		})
	}
	expect(p, out.Name(picky).OnBadRecord(engine.Skip), "SELECT %s FROM %s WHERE v %% 3 = 0", itemText, in.table)
	p.checkRejected("SELECT 'bad', batch FROM " + in.table + " WHERE v % 3 != 0")
}
