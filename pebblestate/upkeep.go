package pebblestate

import (
	"context"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/pebblestate/internal/upkeep"
)

// startUpkeep starts adapting the store to a pipeline that has caught up. See package upkeep.
func (db *DB) startUpkeep() {
	layout := upkeep.Layout{
		Commit: keyCommitted, LastEntry: []byte{kindRecorded}, FirstRow: []byte{kindRow},
		BaseLevelBytes: db.opts.baseLevelBytes, MaxLevel0: l0FileThreshold, MaxDepth: min(l0Threshold, db.opts.MaxSublevels) / 2,
	}
	upkeep.Start(db.upkeep, upkeep.Store{
		Pebble:         pebbleOf(db),
		Layout:         layout,
		CacheSize:      &db.cacheSize,
		Logger:         db.opts.Logger,
		Guard:          db.background,
		HasRoom:        func(bytes int64) bool { return checkFree(&db.opts, bytes) == nil },
		ShardsCanServe: db.residency.CanServe,
		ShardsWanted:   db.residency.TakeWanted,
		LoadShards:     db.loadShards,
	})
}

// splitAtRows makes flushes and compactions end a table before the first row, so that rows can be compacted without
// rewriting the ledger.
func splitAtRows(start []byte) (_ pebble.SpanPolicy, end []byte, _ error) {
	if precedesRows(start) {
		end = []byte{kindRow}
	}
	return pebble.SpanPolicy{}, end, nil
}

func precedesRows(key []byte) bool { return len(key) == 0 || key[0] < kindRow }

// noteScan reports to the upkeep what an iterator has read in the state with the given prefix, and how many obsolete
// entries it has stepped over. It is called before the iterator is closed.
func noteScan(db *DB, prefix []byte, it *pebble.Iterator) {
	const asked, done = pebble.InterfaceCall, pebble.InternalIterCall
	s := it.Stats()
	steps := s.ForwardStepCount[done] + s.ReverseStepCount[done]
	needed := s.ForwardStepCount[asked] + s.ReverseStepCount[asked] + s.ForwardSeekCount[asked] + s.ReverseSeekCount[asked]
	db.rowStore().upkeep.NoteObsolete(prefix, int64(steps-needed))
	db.rowStore().upkeep.NoteScan(int64(s.ForwardSeekCount[done]+s.ReverseSeekCount[done]), int64(steps))
}

// NoteBacklog notifies the database whether the batch that is planned as txid is part of a backlog. A database starts
// out in a backlog. The backlog ends once a batch has been planned with backlog set to false, and all earlier batches
// have committed. The caller must not make concurrent calls.
func (db *DB) NoteBacklog(txid batch.Txid, backlog bool) {
	if backlog {
		db.upkeep.BeginBacklog()
		return
	}
	db.upkeep.EndBacklog(txid - 1)
	if v := db.current.Load(); v != nil {
		db.upkeep.NoteCommitted(v.txid)
	}
}

// CompactForReads does at once the compaction that follows a backlog, and waits until no compaction is left to do. A
// run that is about to end calls it, so that the next one reads quickly. It is only an optimization.
func (db *DB) CompactForReads(ctx context.Context) error {
	if db.opts.ReadOnly {
		return nil
	}
	err := db.upkeep.Compact(ctx)
	if errors.Is(err, upkeep.ErrStopped) {
		return ErrClosed
	}
	return err
}

// Behind reports whether Options.MaxSublevels are waiting for compaction. A caller that then holds back further batches
// avoids a write stall in Commit, and with it a wait in Close. If the result is true, again is called when it is worth
// checking again, and must not block. Behind is cheap, and is not safe for concurrent use.
func (db *DB) Behind(again func()) bool {
	db.again.Store(&again)
	// Loop, because a change that happened before behind was stored did not trigger the callback.
	for db.reshaped.Swap(false) {
		err := db.background(func() error {
			db.behind.Store(int64(pebbleOf(db).Metrics().Levels[0].Sublevels) >= db.opts.MaxSublevels)
			return nil
		})
		if err != nil {
			return false // the next write reports the error
		}
	}
	return db.behind.Load() && db.Err() == nil
}

// reshape is called when SSTables have been added or removed. It invalidates the result of Behind, wakes the upkeep,
// and discards the probes, which may hold obsolete files. Pebble's mutex may be held.
func (db *DB) reshape() {
	db.reshaped.Store(true)
	db.upkeep.Wake()
	if v, err := db.acquire(); err == nil {
		db.discardProbes(v)
	}
	if db.behind.Load() {
		(*db.again.Load())()
	}
}
