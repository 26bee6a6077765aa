package engine

import (
	"reflect"
	"strings"

	"github.com/tridentd/tridentd/internal/base/probe"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// Grouped is a stream whose values are grouped by key.
type Grouped[K comparable, T any] struct {
	s       Stream[T]
	key     *func(T) K // see Pipeline.watch
	codec   *value.Codec[K]
	windows *windows[T] // nil without windows
	late    *lateRecords
}

// GroupBy groups values with equal keys. A key is a scalar (string, integer, float, bool, decimal, time.Time) or a
// struct. The column of a scalar is called name (default "key"). The columns of a struct are its exported fields, in
// snake case unless tagged. All NaN keys form one group, as do -0 and 0. Null is a group of its own.
func GroupBy[K comparable, T any](s Stream[T], key func(T) K, name ...string) Grouped[K, T] {
	g := Grouped[K, T]{s: s, key: &key, late: new(lateRecords)}
	var err error
	if g.codec, err = value.KeyOf[K](name...); err != nil {
		s.p.errorf("GroupBy: %w", err)
		return g
	}
	s.p.sends(reflect.TypeFor[K]())
	s.p.watchKey(new("group by "+columnNames(g.codec.Columns())), probe.Func1(&key))
	s.p.describe("  group by %s", columnNames(g.codec.Columns()))
	return g
}

func (g Grouped[K, T]) keyOf(v T) K { return (*g.key)(v) }

func columnNames(cols []state.Column) string {
	names := make([]string, len(cols))
	for i, c := range cols {
		names[i] = c.Name
	}
	return "[" + strings.Join(names, ", ") + "]"
}
