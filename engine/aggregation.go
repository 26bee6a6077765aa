package engine

import (
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/state"
)

// anyAggregation is an agg.Aggregation of any type.
type anyAggregation interface {
	Columns() []state.Column
	Err() error
	Exact() bool
	Merge(dst, a, b []byte) ([]byte, error)
	Update(dst, old, delta []byte) ([]byte, error)
}

// cellTable is an agg.Table of any type.
type cellTable interface {
	Reset()
	New() int
	Save(slot int)
	Restore(slot int)
	Append(dst []byte, slot int) []byte
}

// boxedTable is an agg.Table that takes boxed values.
type boxedTable struct {
	cells cellTable
	add   func(slot int, box any) error
}

// boxedAggregation is an agg.Aggregation that takes boxed values.
type boxedAggregation struct {
	of       anyAggregation
	newTable func() boxedTable
}

//go:noinline
func boxAggregation[T any](a agg.Aggregation[T]) boxedAggregation {
	return boxedAggregation{a, func() boxedTable {
		table := a.NewTable()
		return boxedTable{table, func(slot int, box any) error { return table.Add(slot, *box.(*T)) }}
	}}
}

// zero returns the encoded cells of an aggregate to which no value has been added.
func (a boxedAggregation) zero() []byte {
	t := a.newTable().cells
	return t.Append(nil, t.New())
}

// hasLists reports whether the aggregate collects lists.
func (a boxedAggregation) hasLists() bool {
	return a.of.Err() == nil && !aggcell.HasCombine(a.of.Columns()) && aggcell.HasLists(a.zero())
}

// groupKey identifies a group of values in a combine. With windows, start is the start of the window. If open windows
// are hidden, it is the packed sliding.Span of the values. With a TTL in event time, start numbers a run of values during
// which the key cannot expire (see ttl.Runs). Otherwise it is 0.
type groupKey[K comparable] struct {
	start int64
	key   K
}

// slotMap maps the groups of a combine to their slots. Its functions take the key from a variable.
type slotMap struct {
	get   func(start int64) (slot int32, known bool)
	set   func(start int64, slot int32)
	clear func()
}

// newSlotMap takes a *K.
func newSlotMap[K comparable](variable any) slotMap {
	key := variable.(*K)
	slots := map[groupKey[K]]int32{}
	return slotMap{
		get: func(start int64) (int32, bool) {
			slot, known := slots[groupKey[K]{start, *key}]
			return slot, known
		},
		set:   func(start int64, slot int32) { slots[groupKey[K]{start, *key}] = slot },
		clear: func() { clear(slots) },
	}
}

// aggregator is a group of any type together with its aggregation.
type aggregator struct {
	*group
	name     string
	a        boxedAggregation
	newSlots func(variable any) slotMap
}

//go:noinline
func aggregatorOf[K comparable, T any](g Grouped[K, T], kind, name string, a agg.Aggregation[T]) *aggregator {
	a = watchedAggregation(g.s.p, new(kind+name), a)
	return &aggregator{group: groupOf(g), name: name, a: boxAggregation(a), newSlots: newSlotMap[K]}
}
