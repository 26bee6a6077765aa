package deliver

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/sink"
)

// keysInMemory bounds both the hashes of rows and the stale keys that staleKeys holds.
const keysInMemory = 1 << 20

// staleKeys returns the keys that have a value in a log and are not among rows, sorted. It leaves out those for which
// stays is true. It reads the log once for each keysInMemory rows.
func staleKeys(
	ctx context.Context, log sinkport.KeyScanner, rows *sink.Output, stays func(key string) bool,
) ([]sinkport.LogKey, error) {
	hashOf := func(k sinkport.LogKey) uint64 { return xxhash.Sum64String(k.Topic + "\x00" + k.Key) }
	stale := map[sinkport.LogKey]bool{}
	passes := uint64(rows.Count/keysInMemory + 1)
	for pass := range passes {
		topics := map[string]bool{}
		current := map[uint64]bool{}
		for _, r := range rows.All() {
			key := log.KeyOf(r)
			topics[key.Topic] = true
			if hash := hashOf(key); hash%passes == pass {
				current[hash] = true
			}
		}
		var overflow error
		err := log.ScanKeys(ctx, slices.Sorted(maps.Keys(topics)), func(key sinkport.LogKey, isTombstone bool) {
			switch hash := hashOf(key); {
			case hash%passes != pass || current[hash] || overflow != nil || stays(key.Key):
			case isTombstone:
				delete(stale, key)
			case len(stale) == keysInMemory:
				overflow = fmt.Errorf("topic %s has more than %d keys that the pipeline does not have", key.Topic, keysInMemory)
			default:
				stale[key] = true
			}
		})
		if err := cmp.Or(rows.Err(), err, overflow); err != nil {
			return nil, err
		}
	}
	return slices.SortedFunc(maps.Keys(stale), compareLogKeys), nil
}

func compareLogKeys(a, b sinkport.LogKey) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Key, b.Key))
}
