package engine

import (
	"context"
	"fmt"
	"reflect"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

// ReadRanking returns the current rows of a [TopN] or a [TopRanks], and the txid that they are from. T is the type of the
// rows that it ranks.
//
//	best, txid, err := engine.ReadRanking[Bid](ctx, h, "best", "lamp")
//
// key holds values of the leading columns of the group's key, and selects their groups. Groups come in key order, and
// ranks ascend within each. To iterate over more rows than fit in memory, use [ReadRows].
func ReadRanking[T any](ctx context.Context, h *Handle, name string, key ...any) ([]Ranked[T], batch.Txid, error) {
	var all []Ranked[T]
	txid, err := h.readResults(name, reflect.TypeFor[Ranked[T]](), func(t *query.Table) error {
		return eachResult(ctx, t, key, func(rows []Ranked[T]) error {
			all = append(all, rows...)
			return nil
		})
	})
	if err != nil {
		return nil, 0, err
	}
	return all, txid, nil
}

// ReadMap returns the entries that one key of an updater has in a [KeyedMap], and the txid that they are from. name is
// TABLE.MAP, and K and V are as in [NewKeyedMap].
//
//	items, txid, err := engine.ReadMap[string, int64](ctx, h, "carts.items", "alice")
//
// key holds a value for each column of the updater's key. A key without entries has an empty map. To iterate over the
// entries in order, or over more than fit in memory, use [ReadRows].
func ReadMap[K comparable, V any](
	ctx context.Context, h *Handle, name string, key ...any,
) (map[K]V, batch.Txid, error) {
	all := map[K]V{}
	txid, err := h.readResults(name, reflect.TypeFor[Result[K, V]](), func(t *query.Table) error {
		if len(key) < len(t.Schema.Key) {
			const text = "each key has its own entries; pass a value for each column of the key %s"
			return readError(name, fmt.Errorf(text, columnNames(t.Schema.Key)))
		}
		return eachResult(ctx, t, key, func(entries []Result[K, V]) error {
			for _, e := range entries {
				all[e.Key] = e.Value
			}
			return nil
		})
	})
	if err != nil {
		return nil, 0, err
	}
	return all, txid, nil
}

// readResults calls read with the results of an operator as of the last commit, and returns their txid.
func (h *Handle) readResults(name string, rows reflect.Type, read func(*query.Table) error) (batch.Txid, error) {
	answers, snap, err := h.run.ReadRows()
	if err != nil {
		return 0, h.spell(err)
	}
	defer snap.Close() //nolint:errcheck // it only reads
	t, err := answers.Table(snap, name)
	if err != nil {
		return 0, h.spell(err)
	}
	if t, err = asGoValues(t, rows); err != nil {
		return 0, h.spell(err)
	}
	return t.Txid(), h.spell(h.run.Store().Explain(read(t)))
}
