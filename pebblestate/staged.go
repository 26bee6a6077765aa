package pebblestate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/pebblestate/internal/cache"
	"github.com/tridentd/tridentd/state"
)

// A staged store is a DB whose rows are in the Pebble database of another DB, its host, under state ids that belong to
// none of the host's states. Its ledger, positions and schemas are in memory. So batches can run in it as in any store,
// readers of the host see nothing of them, and a migration gives the host its states without copying a row.

// hosting connects a staged store to its host. DB.writing of the staged store guards it, and is taken before the host's.
type hosting struct {
	host    *DB
	pause   func() error // see OpenStaged
	ids     []uint64     // the state ids that the host has reserved
	written int64        // the bytes written to the host
}

const (
	// stagedMemTableBytes is the size of the memtables for what a staged store keeps in memory.
	stagedMemTableBytes = 1 << 20
	// stagedEntries is how many ledger entries a staged store keeps.
	stagedEntries = 256
	// hostWriteBytes bounds a write to the host's log and journal, for which the host's commits wait.
	hostWriteBytes = 1 << 20
	// maxHostReserve is the most disk space that a staged store leaves to the host, besides Options.MinFreeBytes.
	maxHostReserve = 256 << 20
	// compactionPoll is how often a staged store checks whether the host's compactions have caught up.
	compactionPoll = 50 * time.Millisecond
	// pauseOperations is how many operations of a large write a staged store handles between two pauses.
	pauseOperations = 1024
)

// StagedState is a state of a staged store that its host takes over.
type StagedState struct {
	Store  *DB
	Name   string       // the state's name in Store; if Store lacks it, the host gets an empty state
	Schema state.Schema // the state's schema in the host
}

// OpenStaged returns an empty staged store, with a cache of the given size. It must be closed before its host. Closing
// it deletes the rows of the states that MigrateStaged has not taken. After a crash, DiscardStaged deletes them.
//
// Its writes are not atomic, so it must be closed after any error. It cannot be copied or reopened.
//
// It calls pause regularly during a large write, without any lock of the host. pause may wait for the host's commits,
// and must be safe for concurrent use. Its error ends the write.
func OpenStaged(ctx context.Context, host *DB, cacheBytes int64, pause func() error) (*DB, error) {
	db, err := Open(ctx, Options{
		FS: vfs.NewMem(), Dir: "staged", Pipeline: host.Pipeline(), Shards: host.Shards(), CreateIfMissing: true,
		CacheBytes: cacheBytes, MemTableBytes: stagedMemTableBytes, MinFreeBytes: -1,
		host: host, merge: host.opts.merge, streamBytes: host.opts.streamBytes, ingestKeys: host.opts.ingestKeys,
	})
	if err != nil {
		return nil, err
	}
	db.hosting.pause = pause
	return db, nil
}

// rowStore returns the database whose Pebble has the rows.
func (db *DB) rowStore() *DB { return cmp.Or(db.opts.host, db) }

// reserveID returns a state id that the host never assigns again.
func (h *hosting) reserveID() (id uint64, _ error) {
	err := store{h.host}.write(context.Background(), func(w *writer) (_ func(), err error) {
		if id, err = w.nextStateID(h.host.current.Load().states); err != nil {
			return nil, err
		}
		return func() { h.ids = append(h.ids, id) }, w.set(keyStates, enc.AppendUvarint(nil, id))
	})
	return id, err
}

// write changes the host's Pebble between two of its commits, and publishes the result.
func (h *hosting) write(change func(v *version) error) error {
	h.host.writing.Lock()
	defer h.host.writing.Unlock()
	if err := h.host.writable(0); err != nil {
		return err
	}
	v := h.host.current.Load()
	if err := change(v); err != nil {
		return err
	}
	return h.host.publish(v.txid, v.states)
}

// admit counts a write of n bytes, and waits until the host has room for it.
func (h *hosting) admit(n int64) error {
	if err := h.host.writable(0); err != nil {
		return err
	}
	h.written += n
	return h.awaitRoom(n)
}

// awaitRoom makes sure that n more bytes do not keep the host from committing. It leaves disk space for compacting what
// has been written, and waits while level 0 is so deep that the host would soon hold back its batches.
func (h *hosting) awaitRoom(n int64) error {
	if checkFree(&h.host.opts, n+min(h.written, maxHostReserve)) != nil {
		return batch.NewError(batch.Permanent, batch.CodeStoreFull, "fill",
			fmt.Errorf("the device of %s has no room for the new rows", h.host.opts.Dir), "free some space, and try again")
	}
	for n >= hostWriteBytes {
		var depth atomic.Int32
		err := h.host.background(func() error {
			depth.Store(pebbleOf(h.host).Metrics().Levels[0].Sublevels)
			return nil
		})
		if err != nil || int64(depth.Load()) < h.host.opts.MaxSublevels*3/4 {
			return err
		}
		time.Sleep(compactionPoll)
	}
	return nil
}

// syncStaged is syncWrite for a staged store.
func syncStaged(db *DB, w *write) error {
	h := db.hosting
	size := int64(w.b.Len())
	if w.stream != nil {
		size += w.stream.size
	}
	if w.rows != nil {
		size += w.rows.size
	}
	err := h.admit(size)
	switch {
	case err != nil:
	case w.rows != nil:
		err = ingestInHost(h, w.rows.cut(), 1)
	case w.stream != nil && h.host.journal == nil:
		err = ingestInHost(h, w.stream.sections, 2) // the fill computes nothing meanwhile
	case w.stream != nil:
		err = logInHost(h, pausing(w.stream.emit, h.pause))
	}
	if err != nil {
		return err
	}
	own := pebbleOf(db).NewBatch()
	if err := logInHost(h, func(emit emitFunc) error { return splitStaged(w.b, own, emit) }); err != nil {
		return err
	}
	return errors.Join(applyBatch(db, own), w.b.Close())
}

// splitStaged emits the operations of b that change rows, and adds the others to own.
func splitStaged(b, own *pebble.Batch, emit emitFunc) error {
	for r := b.Reader(); len(r) > 0; {
		kind, key, value, _, err := r.Next()
		switch {
		case err != nil:
		case key[0] == kindRow:
			err = emit(kind, key, value)
		case key[0] == kindLedger:
			err = errors.Join(addOperation(own, kind, key, value), trimStaged(own, key))
		default:
			err = addOperation(own, kind, key, value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// trimStaged deletes the ledger entry that is stagedEntries older than the one with the given key.
func trimStaged(b *pebble.Batch, key []byte) error {
	txid, err := decodeTxidKey(key)
	if err != nil || txid <= stagedEntries {
		return err
	}
	return b.Delete(txidKey(kindLedger, txid-stagedEntries), nil)
}

func addOperation(b *pebble.Batch, kind pebble.InternalKeyKind, key, value []byte) error {
	if kind == pebble.InternalKeyKindRangeDelete {
		return b.DeleteRange(key, value, nil)
	}
	return b.AddInternalKey(new(pebble.MakeInternalKey(key, 0, kind)), value, nil)
}

// ingestInHost builds SSTables without blocking the host's commits, and then ingests them into the host.
func ingestInHost(h *hosting, rows sections, minCores int) error {
	cores := max(runtime.GOMAXPROCS(0)/2, minCores) // the others are for the host's batches
	paced := make(sections, len(rows))
	for i, s := range rows {
		paced[i] = section{volume: s.volume, operations: pausing(s.operations, h.pause)}
	}
	paths, err := buildTables(h.host, paced, random(), cores)
	if err != nil {
		return h.host.failedWrite(err)
	}
	return h.write(func(*version) error {
		p := pebbleOf(h.host)
		return guardWrite(h.host, p.NewBatch(), func() error { return p.Ingest(context.Background(), paths) })
	})
}

// pausing returns a stream with the same operations that calls pause regularly.
func pausing(operations stream, pause func() error) stream {
	return func(emit emitFunc) error {
		emitted := 0
		return operations(func(kind pebble.InternalKeyKind, key, value []byte) error {
			emitted++
			if emitted%pauseOperations == 0 {
				if err := pause(); err != nil {
					return err
				}
			}
			return emit(kind, key, value)
		})
	}
}

// logInHost applies operations to the host in small writes, which also reach its journal.
func logInHost(h *hosting, operations stream) error {
	b := pebbleOf(h.host).NewBatch()
	flush := func() error {
		if b.Empty() {
			return nil
		}
		full := b
		b = pebbleOf(h.host).NewBatch()
		return h.write(func(v *version) error { return syncBatch(h.host, full, v.txid) })
	}
	err := operations(func(kind pebble.InternalKeyKind, key, value []byte) error {
		if err := addOperation(b, kind, key, value); err != nil || b.Len() < hostWriteBytes {
			return err
		}
		if err := flush(); err != nil {
			return err
		}
		return h.awaitRoom(hostWriteBytes) // a whole table may follow
	})
	if err != nil {
		return err
	}
	return flush()
}

// discard deletes the rows of the states that the host has not taken over.
func (h *hosting) discard() error {
	if len(h.ids) == 0 {
		return nil
	}
	return h.write(func(v *version) error {
		named, b := v.stateIDs(), pebbleOf(h.host).NewBatch()
		for _, id := range h.ids {
			if named[id] {
				continue
			}
			if err := deleteRows(b, &table{prefix: rowPrefix(id)}); err != nil {
				return err
			}
		}
		if b.Empty() {
			return b.Close()
		}
		if err := syncBatch(h.host, b, v.txid); err != nil || h.written < hostWriteBytes {
			return err
		}
		// Pebble removes the files that a deletion covers only once the deletion is in a table itself.
		_, err := pebbleOf(h.host).AsyncFlush()
		return err
	})
}

// hostedTable returns the table under which the host will know a state of a staged store.
func hostedTable(s *StagedState) (*table, error) {
	s.Store.writing.Lock()
	defer s.Store.writing.Unlock()
	v, h := s.Store.current.Load(), s.Store.hosting
	if v == nil {
		return nil, ErrClosed
	}
	t := &table{schema: s.Schema, cache: cache.New(h.host.rec.budget, h.host.Shards())}
	var err error
	if staged := v.states[s.Name]; staged != nil {
		t.id = staged.id
	} else {
		t.id, err = h.reserveID()
	}
	t.prefix = rowPrefix(t.id)
	return t, err
}
