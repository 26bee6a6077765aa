package cache

import (
	"bytes"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/cespare/xxhash/v2"
)

func budgetOf(limit int64) *Budget {
	b := &Budget{limit: new(atomic.Int64), residency: new(Residency)}
	b.limit.Store(limit)
	return b
}

func TestValueLogHoldsTheLatestValueOrNone(t *testing.T) {
	for _, limit := range []int64{1, 300, 4000, 1 << 20} {
		b, rng := budgetOf(limit), rand.New(rand.NewPCG(1, uint64(limit)))
		var l valueLog
		want := map[string][]byte{}
		var returned, copies [][]byte
		for i := range 5000 {
			key := strconv.AppendInt(nil, rng.Int64N(200), 10)
			switch hash := xxhash.Sum64(key); rng.IntN(20) {
			case 0:
				l.drop(hash, key)
				delete(want, string(key))
			case 1:
				l.put(b, hash, key, nil)
				want[string(key)] = nil
			case 2, 3, 4, 5, 6, 7:
				want[string(key)] = bytes.Repeat([]byte{byte(i)}, rng.IntN(100))
				l.put(b, hash, key, want[string(key)])
			default:
				w, known := want[string(key)]
				got, found := l.get(b, hash, key)
				if found && (!known || !bytes.Equal(got, w) || (got == nil) != (w == nil)) || !found && known && limit == 1<<20 {
					t.Fatalf("limit %d, step %d: key %s is %x (%t), want %x (%t)", limit, i, key, got, found, w, known)
				}
				returned, copies = append(returned, got), append(copies, bytes.Clone(got))
			}
			if size := int64(cap(l.log) + slotBytes*len(l.slots)); size != b.used.Load() || size > limit {
				t.Fatalf("limit %d: the log takes %d bytes, and the budget counts %d", limit, size, b.used.Load())
			}
		}
		for i := range returned {
			if !bytes.Equal(returned[i], copies[i]) {
				t.Fatalf("limit %d: a value changed after it was returned", limit)
			}
		}
	}
}
