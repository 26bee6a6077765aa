package pebblestate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/state"
)

// A commit that has spilled, or is too large to be copied, is streamed: its sections are written to SSTables of a
// bounded size, which Pebble ingests atomically. journal_parts.go describes how such a commit reaches a journal.

// minStreamBytes is the lower bound of the default for Options.streamBytes.
const minStreamBytes = 16 << 20

func (c *Commit) hasSpilled() bool {
	return slices.ContainsFunc(c.Sets, func(s *state.WriteSet) bool { return s.Spilled != nil })
}

// emitFunc takes operations in key order. The value of a range deletion is its end, and it does not delete the other
// operations of the stream. The arguments are valid only during the call.
type emitFunc func(kind pebble.InternalKeyKind, key, value []byte) error

// stream passes its operations to emit.
type stream func(emit emitFunc) error

// buildStream encodes a commit as a batch with its ledger entry, and sections with its kept changes and rows.
func buildStream(db *DB, c Commit, states map[string]*table, limit int64) (*write, error) {
	e := &c.Entry
	w := newWriter(db, e.Txid, entryBytes*(1+len(c.Positions)))
	w.limit = limit
	size := c.rowBytes()
	if c.Keep {
		size *= 2
	}
	if db.opts.refusesLarge {
		if err := w.room(int(size)); err != nil {
			return nil, err
		}
	}
	last := committed{txid: e.Txid, chain: e.Chain, time: e.Time}
	if err := w.set(keyCommitted, last.append(nil)); err != nil {
		return nil, err
	}
	states, err := w.putSchemas(&c, states)
	if err != nil {
		return nil, err
	}
	entry := c
	entry.Keep = false
	if err := w.putEntry(&entry); err != nil {
		return nil, err
	}
	rows := &streamedRows{sections: cutCommit(db, &c, states), size: size}
	for _, s := range c.Sets {
		if spilled := disposableWrites(db, &c, s); spilled != nil {
			writes, size := spilled.Size()
			rows.disposable += size + writes*opBytes
		}
	}
	return &write{b: w.b, stream: rows, commits: []Commit{c}, committed: last, states: states}, nil
}

// streamedRows are the kept changes and the rows of a streamed write. Their keys follow all that putEntry writes.
type streamedRows struct {
	sections
	size int64
	// disposable is the part of size that is freed while the tables are built. Room for it is checked shard by shard.
	disposable int64
}

// disposableWrites returns the spilled writes of a set if building their tables is their last use, and otherwise nil.
// Kept changes, a journal and the watches of fills read them too. REQUIRES: db.writing is held.
func disposableWrites(db *DB, c *Commit, s *state.WriteSet) *spill.Writes {
	spilled, ok := s.Spilled.(*spill.Writes)
	if !ok || !spilled.Disposable || c.Keep || db.journal != nil || len(db.watches) > 0 {
		return nil
	}
	return spilled
}

func cutCommit(db *DB, c *Commit, states map[string]*table) (all sections) {
	if c.Keep && c.note == nil {
		changes := func(emit emitFunc) error {
			set := func(key, value []byte) error { return emit(pebble.InternalKeyKindSet, key, value) }
			return encodeChanges(c.Entry.Txid, c.keptSets(), set)
		}
		all = append(all, section{volume: volumeOf(c.keptSets()...), operations: changes})
	}
	byPrefix := func(a, b *state.WriteSet) int { return bytes.Compare(states[a.State].prefix, states[b.State].prefix) }
	for _, s := range slices.SortedFunc(slices.Values(c.Sets), byPrefix) {
		all = append(all, cutSet(db, c, s, states[s.State])...)
	}
	return all
}

func cutSet(db *DB, c *Commit, s *state.WriteSet, t *table) sections {
	if len(s.Shards) != db.format.Shards {
		panic(fmt.Sprintf("pebblestate: a write set of state %s has %d shards, the database %d", s.State, len(s.Shards), db.format.Shards))
	}
	held := c.held
	dropped := droppedSpans(s)
	disposable := disposableWrites(db, c, s)
	return cutState(db, volumeOf(s), func(from, to int, emit emitFunc) error {
		for shard := from; shard < to; shard++ {
			drops := dropped
			if shard < held.first || (shard-held.first)%max(held.step, 1) != 0 {
				drops = nil
			}
			disposes := disposable != nil && len(disposable.Runs(shard)) > 0
			if disposes {
				if err := checkFree(&db.opts, disposable.ShardBytes(shard)); err != nil {
					return err
				}
			}
			if err := emitShard(s, shard, appendShard(slices.Clone(t.prefix), shard), drops, emit); err != nil {
				return err
			}
			if disposes {
				disposable.FreeShard(shard)
			}
		}
		return nil
	})
}

// droppedSpans returns the keys that a set drops, in ascending order.
func droppedSpans(s *state.WriteSet) []state.Span {
	if s.DropSpans != nil {
		return s.DropSpans
	}
	var spans []state.Span
	for _, start := range slices.CompactFunc(slices.SortedFunc(slices.Values(s.DropWindows), bytes.Compare), bytes.Equal) {
		if len(start) == 0 {
			panic("pebblestate: state " + s.State + ": a window without a start")
		}
		spans = append(spans, state.Span{From: start, To: enc.PrefixEnd(start)})
	}
	return spans
}

// spanKeys returns the bounds of a span in the shard with the given prefix.
func spanKeys(prefix []byte, s state.Span) (from, to []byte) {
	if s.To == nil {
		return slices.Concat(prefix, s.From), enc.PrefixEnd(prefix)
	}
	return slices.Concat(prefix, s.From), slices.Concat(prefix, s.To)
}

var kinds = [...]pebble.InternalKeyKind{
	state.Set: pebble.InternalKeyKindSet, state.Merge: pebble.InternalKeyKindMerge, state.Delete: pebble.InternalKeyKindDelete,
}

func emitShard(s *state.WriteSet, shard int, prefix []byte, drops []state.Span, emit emitFunc) error {
	drop := func() error {
		from, to := spanKeys(prefix, drops[0])
		drops = drops[1:]
		return emit(pebble.InternalKeyKindRangeDelete, from, to)
	}
	key := slices.Clone(prefix)
	err := spill.EachWrite(s, shard, func(w state.Write) error {
		for len(drops) > 0 && bytes.Compare(drops[0].From, w.Key) <= 0 {
			if err := drop(); err != nil {
				return err
			}
		}
		key = append(key[:len(prefix)], w.Key...)
		if w.Op == state.Delete {
			w.Value = nil
		}
		return emit(kinds[w.Op], key, w.Value)
	})
	if err != nil {
		return err
	}
	for len(drops) > 0 {
		if err := drop(); err != nil {
			return err
		}
	}
	return nil
}

// syncStream makes a streamed write durable. REQUIRES: db.writing is held.
func syncStream(db *DB, w *write) error {
	size := int64(w.b.Len()) + w.stream.size
	if db.journal == nil {
		if err := db.writable(size - w.stream.disposable); err != nil {
			return err
		}
		return ingestAt(db, w.b, w.stream.sections, noMark)
	}
	if err := db.writable(2 * size); err != nil { // as parts, and as tables
		return err
	}
	return journalStream(db, w)
}

// ingestStream applies a batch without rows, and sections, as one atomic write. It fails before anything is applied, or
// with ErrUnknownOutcome.
func ingestStream(db *DB, b *pebble.Batch, rows sections) error {
	head, ok := nonRowOperations(b.Reader())
	if !ok {
		return errors.New("the head of a streamed write has operations that a table cannot hold")
	}
	paths, err := buildTables(db, append(sections{sectionOf(head...)}, rows...), 0, buildersForAllCores())
	if err != nil {
		return db.failedWrite(err)
	}
	return guardWrite(db, b, func() error { return pebbleOf(db).Ingest(context.Background(), paths) })
}
