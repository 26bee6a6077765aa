// Package defaults has programs whose unmarshalers apply defaults. Releases have run them to record stores.zip, so they
// must not change.
package defaults

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/pebblestate"
)

// Lone has only an unmarshaler, which replaces a zero with 100. Pair has a marshaler too.
type (
	Lone struct{ Max int64 }
	Pair struct{ Max int64 }
)

func readLimit(b []byte, limit *int64) error {
	var v struct{ Max int64 }
	err := json.Unmarshal(b, &v)
	if v.Max == 0 {
		v.Max = 100
	}
	*limit = v.Max
	return err
}

func (l *Lone) UnmarshalJSON(b []byte) error { return readLimit(b, &l.Max) }
func (l *Pair) UnmarshalJSON(b []byte) error { return readLimit(b, &l.Max) }
func (l Pair) MarshalJSON() ([]byte, error)  { return json.Marshal(Lone(l)) }

// Priority is at least 1.
type Priority int64

func (p *Priority) UnmarshalJSON(b []byte) error {
	err := json.Unmarshal(b, (*int64)(p))
	*p = max(*p, 1)
	return err
}

// Cents parses euros.
type Cents int64

func (c *Cents) UnmarshalJSON(b []byte) error {
	euros, err := strconv.ParseFloat(string(b), 64)
	*c = Cents(math.Round(euros * 100))
	return err
}

// Account is a row with a column of JSON.
type Account[L any] struct{ Limit L }

// Wallet has a default beside an amount.
type Wallet struct {
	Limit   Lone
	Balance Cents
}

// Orders begins a pipeline whose input has the numbers below count, each in a batch of its own.
func Orders(count int64, opts ...engine.PipelineOption) (*engine.Pipeline, engine.Stream[int64]) {
	p := engine.New("shop", append(opts, engine.WithBatching(engine.Batching{MaxRecords: 1}))...)
	records := gen.New(gen.Config{Count: count, Make: func(_ *batch.Rand, _ int32, n int64, r *batch.Record) {
		r.Value = fmt.Appendf(nil, `{"n":%d}`, n)
	}})
	type order struct{ N int64 }
	at := func(o order) time.Time { return time.Unix(1e9+o.N, 0) }
	orders := engine.From(p, "in", records, codec.JSON[order]()).EventTime(at, 0)
	return p, engine.Map(orders, func(o order) int64 { return o.N })
}

func one[T any](T) int { return 1 }

// Keep stores lines in the state that Lines reads.
func Keep(lines ...engine.Stream[string]) {
	engine.Latest(engine.Merge(lines[0], lines[1:]...), "lines", func(line string) string { return line })
}

// Lines runs a pipeline until it has caught up, and returns all its results.
func Lines(ctx context.Context, p *engine.Pipeline, dir string) ([]string, error) {
	if err := engine.Run(ctx, p, engine.Options{DataDir: dir, UntilCaughtUp: true}); err != nil {
		return nil, err
	}
	lines, err := Rows[string, string](ctx, dir, "lines")
	return slices.Sorted(maps.Keys(lines)), err
}

// Rows reads a state without its pipeline.
func Rows[K comparable, V any](ctx context.Context, dir, name string) (map[K]V, error) {
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: filepath.Join(dir, "shop"), Pipeline: "shop"})
	if err != nil {
		return nil, err
	}
	defer db.Close()
	snap, err := db.Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close()
	return engine.ReadSnapshot[K, V](ctx, snap, name)
}

type kept[L any] struct {
	Last agg.Last[L]
	All  agg.Collect[L]
}

// Limits stores a zero L in each kind of operator, and keeps a line for each limit that it reads back.
func Limits[L ~struct{ Max int64 }](count int64, opts ...engine.PipelineOption) *engine.Pipeline {
	type row = Account[L]
	p, in := Orders(count, opts...)
	limit := func(l L) int64 { return Lone(l).Max }
	line := func(name string) func(int64, *row) string {
		return func(n int64, r *row) string {
			if r == nil {
				return fmt.Sprint(name, " ", n)
			}
			return fmt.Sprint(name, " ", n, " ", limit(r.Limit))
		}
	}
	zero := func(int64) (l L) { return l }
	groups := engine.GroupBy(in, one)

	_, decided := engine.UpdateByKey(groups, "accounts", func(k *engine.Keyed[int, row, string], n int64) error {
		account, _ := k.Value()
		k.Emit(fmt.Sprint("order ", n, " accepted: ", n <= limit(account.Limit)))
		k.Set(row{})
		return nil
	})
	rows := engine.Map(in, func(int64) row { return row{} })
	latest := engine.Latest(rows, "latest", one).History(time.Hour)
	persisted := engine.PartitionPersistEmit(in, "persisted",
		func(_ *engine.Batch, orders []int64, kv *engine.KV[int, row], emit func(string)) error {
			old, _, err := kv.Get(1)
			if err != nil {
				return err
			}
			emit(line("persisted")(orders[0], &old))
			return kv.Set(1, row{})
		})

	type total struct {
		Limit L
		Sum   int64
	}
	sums := func(name string, s *engine.State[int]) engine.Stream[string] {
		return engine.Map(engine.Updates[total](s), func(r engine.Result[int, total]) string {
			return fmt.Sprint(name, " ", r.Value)
		})
	}
	folded := engine.Aggregate(engine.GroupBy(rows, one), "folded", agg.Fold("v", func() total { return total{} },
		func(t total, r row) total { return total{Sum: t.Sum + limit(t.Limit) + 2*limit(r.Limit)} }))
	combined := engine.Aggregate(groups, "combined", agg.Combine("v", func(int64) total { return total{} },
		func(a, b total) total { return total{Sum: a.Sum + limit(a.Limit) + 2*limit(b.Limit)} }))
	cells := engine.Aggregate(groups, "cells", agg.Fields(func(a *kept[L], n int64) {
		a.Last.Add(zero(n))
		a.All.Add(zero(n))
	}))
	first := engine.Aggregate(groups, "first", agg.FirstOf("v", zero))
	listed := engine.Aggregate(groups, "listed", agg.CollectOf("v", func(int64) Priority { return 0 }))
	over := engine.Over[*L](groups, "over", engine.Frame{Rows: 2}, engine.MaxBy("v", zero, one[int64]))
	all := []engine.Stream[string]{
		decided, persisted, sums("folded", folded), sums("combined", combined),
		engine.Lookup(in, latest, one, line("lookup")),
		engine.LookupAsOf(in, latest, "asof", one, line("asof")),
		engine.StateQuery(in, first, one, func(n int64, l **L) string { return line("first")(n, &row{**l}) }),
		engine.Map(over, func(f engine.Framed[int64, *L]) string { return line("over")(f.Row, &row{*f.Value}) }),
		engine.Map(engine.Updates[kept[L]](cells), func(r engine.Result[int, kept[L]]) string {
			last, _ := r.Value.Last.Value()
			return fmt.Sprint("cells ", last, r.Value.All.Values())
		}),
	}
	if _, isLone := any(zero(0)).(Lone); isLone {
		all = append(all, engine.Map(engine.Updates[[]Priority](listed), func(r engine.Result[int, []Priority]) string {
			return fmt.Sprint("listed ", r.Value)
		}))
	}
	Keep(all...)
	return p
}

// Deposits adds 12.34 euros for each order from the third on. Until then the balance is zero, which its parser keeps.
func Deposits(count int64, opts ...engine.PipelineOption) *engine.Pipeline {
	type row = Account[Wallet]
	p, in := Orders(count, opts...)
	_, lines := engine.UpdateByKey(engine.GroupBy(in, one), "accounts",
		func(k *engine.Keyed[int, row, string], n int64) error {
			account, _ := k.Value()
			k.Emit(fmt.Sprint(n, " ", account.Limit))
			account.Limit.Limit = Lone{}
			if n >= 2 {
				account.Limit.Balance += 1234
			}
			k.Set(account)
			return nil
		})
	Keep(lines)
	return p
}

// Tally has an unmarshaler for another format, which finds nothing in a stored value and so always returns zero.
type Tally struct{ N int64 }

func (t *Tally) UnmarshalJSON(b []byte) error {
	var v struct{ Count int64 }
	err := json.Unmarshal(b, &v)
	t.N = v.Count
	return err
}

// Tallies counts the orders in a Tally.
func Tallies(count int64) *engine.Pipeline {
	return Counting(count, func(r *Account[Tally]) *Tally { return &r.Limit })
}

// Counting is Tallies for any type of row.
func Counting[R any](count int64, tally func(*R) *Tally, opts ...engine.PipelineOption) *engine.Pipeline {
	p, in := Orders(count, opts...)
	groups := engine.GroupBy(in, one)
	_, lines := engine.UpdateByKey(groups, "accounts", func(k *engine.Keyed[int, R, string], n int64) error {
		row, _ := k.Value()
		tally(&row).N++
		k.Set(row)
		k.Emit(fmt.Sprint(n, " ", tally(&row).N))
		return nil
	})
	Keep(lines)
	return p
}
