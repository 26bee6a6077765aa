package fill

import (
	"bytes"
	"context"
	"errors"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
)

// wideKey is the number of results above which a key is too expensive for a round, which compares all results of a key
// when one row changes.
const wideKey = 100

// HasWideKey reports whether an operator has more than wideKey results for any of its keys.
func HasWideKey(ctx context.Context, db *pebblestate.DB, e *plan.Exchange) (bool, error) {
	snap, err := db.Snapshot()
	if err != nil {
		return false, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	found := errors.New("a key is wide")
	var current []byte
	results := 0
	err = query.EachResult(ctx, snap, e, query.ResultKeys{ByShard: true}, func(key, _ []byte) error {
		if !bytes.Equal(key, current) {
			current = append(current[:0], key...)
			results = 0
		}
		results++
		if results > wideKey {
			return found
		}
		return nil
	})
	if errors.Is(err, found) {
		return true, nil
	}
	return false, err
}
