package enginetest

import (
	"context"
	"fmt"
	"reflect"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

// Rankings returns the current rows of an [engine.TopN] or an [engine.TopRanks] for each group, in order of rank. K is
// the type of the group's key, and T that of the rows that are ranked. The only group of [engine.AllRows] has the key
// true.
func Rankings[K comparable, T any](r *Result, name string) map[K][]engine.Ranked[T] {
	r.t.Helper()
	rankings, err := resultsByKey[K, engine.Ranked[T]](r, name)
	if err != nil {
		r.t.Fatal(err)
	}
	return rankings
}

// Maps returns the entries of an [engine.KeyedMap] for each key of its updater. name is TABLE.MAP. K is the type of the
// updater's key, and MK and MV are the types of the map's keys and values. A key without entries is left out.
func Maps[K, MK comparable, MV any](r *Result, name string) map[K]map[MK]MV {
	r.t.Helper()
	entries, err := resultsByKey[K, engine.Result[MK, MV]](r, name)
	if err != nil {
		r.t.Fatal(err)
	}
	all := map[K]map[MK]MV{}
	for key, list := range entries { // order: the result is a map
		all[key] = map[MK]MV{}
		for _, e := range list {
			all[key][e.Key] = e.Value
		}
	}
	return all
}

// resultsByKey returns the rows that are computed from each key of an operator's state.
func resultsByKey[K comparable, T any](r *Result, name string) (map[K][]T, error) {
	table, err := r.pipeline.Results(r.snap(), name, reflect.TypeFor[T]())
	if err != nil {
		return nil, err
	}
	keys, err := value.KeyOf[K]()
	if err != nil {
		return nil, err
	}
	all := map[K][]T{}
	err = table.Compute(context.Background(), query.Span{}, nil, func(encoded []byte, rows any) error {
		key, err := keys.Decode(encoded)
		if err != nil {
			return fmt.Errorf("the keys of %s do not have the type %s: %w", name, reflect.TypeFor[K](), err)
		}
		all[key] = append(all[key], rows.([]T)...)
		return nil
	})
	return all, err
}
