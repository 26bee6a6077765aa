package paging

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
)

// shardIndex is the catalog of one shard, in each of the versions that the batches in flight leave. A batch asks for
// the version with the stamp that it has read. The index gets there by applying or undoing the changes of batches. If it
// knows no such version, it reads the pages. So nobody needs to report a failed batch, a takeover or a migration to it.
type shardIndex struct {
	recentBytes int64 // the memory for its newest pages

	// countedIn is one more than the epoch in which the committed shard was found to be empty or to have a head. For
	// the rest of that epoch, the shard is empty whenever it has no head.
	countedIn atomic.Uint64

	// mu guards the rest. It is held while pages are read, but never while an operator runs.
	mu      sync.Mutex
	catalog catalog
	base    uint64    // the stamp before the first of versions
	later   []version // each follows the previous one
	applied int       // how many of them the catalog has
}

// version is a change and the stamp that results from it.
type version struct {
	change
	stamp uint64
	txid  batch.Txid
}

// find calls catalog.find in the version with a stamp. load must fill an empty catalog with that version. Batches up
// to committed will not be computed again.
func (x *shardIndex) find(
	stamp uint64, committed batch.Txid, load func(*catalog) error, hashes []uint64, now int64,
) (pages []pageChange, otherWake int64, _ error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if n, ok := x.changesUpTo(stamp); ok {
		x.moveTo(n)
		x.forget(committed)
	} else if err := x.reload(stamp, load); err != nil {
		return nil, 0, err
	}
	pages, otherWake = x.catalog.find(hashes, now)
	return pages, otherWake, nil
}

func (x *shardIndex) reload(stamp uint64, load func(*catalog) error) error {
	x.catalog = catalog{}
	x.base = 0
	x.later = nil
	x.applied = 0
	var loaded catalog
	if err := load(&loaded); err != nil {
		return err
	}
	x.catalog = loaded
	x.base = stamp
	return nil
}

// record adds the version that a batch has made of the one with the stamp from. It replaces the versions of abandoned
// batches. If the batch has been computed before with the same result, the versions of later ones stay.
func (x *shardIndex) record(from uint64, v version) {
	x.mu.Lock()
	defer x.mu.Unlock()
	n, ok := x.changesUpTo(from)
	if !ok || n < len(x.later) && x.later[n].stamp == v.stamp {
		return
	}
	x.moveTo(min(n, x.applied))
	x.later = append(slices.Delete(x.later, n, len(x.later)), v)
}

// changesUpTo returns how many changes lead to the version with a stamp.
func (x *shardIndex) changesUpTo(stamp uint64) (n int, ok bool) {
	for i := range slices.Backward(x.later) {
		if x.later[i].stamp == stamp {
			return i + 1, true
		}
	}
	return 0, x.base == stamp
}

func (x *shardIndex) moveTo(n int) {
	for ; x.applied < n; x.applied++ {
		x.catalog.apply(&x.later[x.applied].change, false, x.recentBytes)
	}
	for ; x.applied > n; x.applied-- {
		x.catalog.apply(&x.later[x.applied-1].change, true, x.recentBytes)
	}
}

// forget drops the applied changes of the batches up to a txid.
func (x *shardIndex) forget(committed batch.Txid) {
	n := 0
	for ; n < x.applied && x.later[n].txid <= committed; n++ {
		x.base = x.later[n].stamp
	}
	x.later = slices.Delete(x.later, 0, n)
	x.applied -= n
}
