package pebblestate

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/pebblestate/internal/upkeep"
)

// The rows of a removed state stay on disk in the SSTables that have not been compacted since, and in those that bases
// link to. Even the base of the migration that has removed the state has them.

// Usage is the space that a store takes.
type Usage struct {
	StoreBytes int64 // of the states and the ledger, without recent writes
	Bases      int   // the number of base snapshots
	BaseBytes  int64 // of the files that only base snapshots keep
}

// DiskUsage returns the size of the store's SSTables, and that of the files which only bases have. It reads no rows.
func DiskUsage(db *DB) (u Usage, _ error) {
	counted, err := db.liveTables()
	if err != nil {
		return u, err
	}
	for f := range counted { // order: a sum
		u.StoreBytes += f.Size
	}
	bases, err := db.Bases()
	if err != nil {
		return u, err
	}
	for _, b := range bases {
		info, err := db.readBase(b.Txid)
		if errors.Is(err, fs.ErrNotExist) { // it has just been removed
			continue
		}
		if err != nil {
			return u, err
		}
		u.Bases++
		for _, f := range info.Files {
			if !counted[f] {
				u.BaseBytes += f.Size
			}
			counted[f] = isTable(f.Path) // the other files are copies
		}
	}
	return u, nil
}

// liveTables returns the set of the store's SSTables, as a base would list them.
func (db *DB) liveTables() (map[baseFile]bool, error) {
	found := make(chan [][]pebble.SSTableInfo, 1) // background may return before its function does
	err := db.background(func() error {
		levels, err := pebbleOf(db).SSTables()
		found <- levels
		return err
	})
	if err != nil {
		return nil, err
	}
	tables := map[baseFile]bool{}
	for _, level := range <-found {
		for i := range level {
			name := level[i].BackingSSTNum.String() + ".sst"
			st, err := db.opts.FS.Stat(db.opts.FS.PathJoin(db.opts.Dir, dbName, name))
			if errors.Is(err, fs.ErrNotExist) { // it has just been compacted
				continue
			}
			if err != nil {
				return nil, err
			}
			tables[baseFile{Path: dbName + "/" + name, Size: st.Size()}] = true
		}
	}
	return tables, nil
}

// Reclaimed is the result of Reclaim.
type Reclaimed struct {
	Bytes int64      // the space that has been freed, less what batches have written meanwhile
	Base  batch.Txid // of the remaining base snapshot, or 0 if the store has none
}

// Reclaim compacts the rows of removed states away, and replaces all bases by one of the last committed batch. Commits
// continue meanwhile.
func Reclaim(ctx context.Context, db *DB) (r Reclaimed, _ error) {
	before, err := DiskUsage(db)
	if err != nil {
		return r, err
	}
	// This comes first because it needs no free space.
	if r.Base, err = db.keepNewestBase(); err != nil {
		return r, err
	}
	if db.Placement().Generation == 0 { // a cluster's rows are in its slots, and its bases are copies of them
		if err := db.compactRemoved(ctx, before.StoreBytes); err != nil {
			return r, err
		}
		if before.Bases > 0 {
			if r.Base, err = db.renewBase(ctx); err != nil {
				return r, err
			}
		}
	}
	after, err := DiskUsage(db)
	r.Bytes = max(0, before.StoreBytes+before.BaseBytes-after.StoreBytes-after.BaseBytes)
	return r, err
}

// keepNewestBase removes all bases except the newest, and returns its txid, or 0 if there is none.
func (db *DB) keepNewestBase() (batch.Txid, error) {
	bases, err := db.Bases()
	if err != nil {
		return 0, err
	}
	var newest batch.Txid
	if len(bases) > 0 {
		newest = bases[len(bases)-1].Txid
	}
	return newest, db.RemoveBases(newest) // also removes partial bases
}

// renewBase replaces all bases by one that links to the present SSTables, and returns its txid.
func (db *DB) renewBase(ctx context.Context) (batch.Txid, error) {
	b, err := db.makeBase(ctx, time.Now(), replaceExisting, func() {})
	if err != nil {
		return 0, err
	}
	return b.Txid, db.RemoveBases(b.Txid)
}

// compactRemoved compacts the key ranges of removed states. At worst this rewrites all other keys, so it is skipped if
// the disk has no room for those. storeBytes is the size of all SSTables.
func (db *DB) compactRemoved(ctx context.Context, storeBytes int64) error {
	v := db.current.Load()
	if v == nil {
		return ErrClosed
	}
	spans := spansBetween(v.states)
	return db.background(func() error {
		kept := storeBytes
		for _, span := range spans {
			removed, err := pebbleOf(db).EstimateDiskUsage(span[0], span[1])
			if err != nil {
				return err
			}
			kept = max(0, kept-int64(removed))
		}
		if hasRoom := checkFree(&db.opts, kept) == nil; !hasRoom {
			db.opts.Logger.Warn("the disk has no room for a compaction, so only base snapshots are freed", "needed_bytes", kept)
			return nil
		}
		if err := pebbleOf(db).Flush(); err != nil {
			return err
		}
		for _, span := range spans {
			if err := pebbleOf(db).Compact(ctx, span[0], span[1], false); err != nil {
				return err
			}
		}
		return db.awaitCompactions(ctx)
	})
}

// awaitCompactions waits for the compactions that follow a flush or a deletion, because a new base would keep their input.
// It gives up after half a minute, since those of a busy store never end.
func (db *DB) awaitCompactions(ctx context.Context) error {
	for range 30 * time.Second / compactionPoll {
		if err := delay.Sleep(ctx, compactionPoll); err != nil {
			return err
		}
		v, err := db.acquire() // Close waits for it; Metrics does not check whether Pebble is open
		if err != nil {
			return err
		}
		m := pebbleOf(db).Metrics()
		db.release(v)
		knowsDeletions := m.Table.InitialStatsCollectionComplete && m.Table.PendingStatsCollectionCount == 0
		if knowsDeletions && !upkeep.CallsForCompaction(m) {
			break
		}
	}
	return nil
}

// spansBetween returns the ranges of row keys that belong to none of the given states.
func spansBetween(states map[string]*table) (spans [][2][]byte) {
	prefixes := [][]byte{{kindRow + 1}}
	for _, t := range states { // order: they are sorted
		prefixes = append(prefixes, t.prefix)
	}
	sorting.Sort(prefixes, bytes.Compare)
	start := rowPrefix(1)
	for _, prefix := range prefixes {
		if bytes.Compare(start, prefix) < 0 {
			spans = append(spans, [2][]byte{start, prefix})
		}
		start = enc.PrefixEnd(prefix)
	}
	return spans
}

// FreeBytes returns how much more may be written to the store's device, or -1 if that is unknown.
func FreeBytes(db *DB) int64 {
	usage, err := db.opts.FS.GetDiskUsage(db.opts.Dir)
	if err != nil {
		return -1
	}
	return max(int64(usage.AvailBytes)-max(db.opts.MinFreeBytes, 0), 0)
}
