package migrate

import (
	"context"
	"errors"
	"iter"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// This file has the rows that only the switch can write: those of sinks, timers and open windows.

// rows yields rows of a state, whose bytes stay valid.
type rows = iter.Seq2[pebblestate.Row, error]

// switchRows provides the rows that the switch writes.
type switchRows struct {
	*Edits
	ctx    context.Context
	was    *pebblestate.Snapshot                     // the store before the migration
	staged map[*pebblestate.DB]*pebblestate.Snapshot // the stores of Edits.Staged

	filled  []state.Schema
	sources []rows // the rows of each state in filled
}

func newSwitchRows(ctx context.Context, db *pebblestate.DB, m *Edits) (f *switchRows, err error) {
	f = &switchRows{Edits: m, ctx: ctx, staged: map[*pebblestate.DB]*pebblestate.Snapshot{}}
	if f.was, err = db.Snapshot(); err != nil {
		return nil, err
	}
	for _, s := range m.Staged {
		if f.staged[s.Store] != nil {
			continue
		}
		snap, err := s.Store.Snapshot()
		if err != nil {
			f.close()
			return nil, err
		}
		f.staged[s.Store] = snap
	}
	return f, nil
}

func (f *switchRows) close() {
	f.was.Close()                   //nolint:errcheck // it only reads
	for _, snap := range f.staged { // order: they are independent
		snap.Close() //nolint:errcheck // it only reads
	}
}

// from returns the snapshot that has the new rows of a state of Edits.Filled.
func (f *switchRows) from(name string) *pebblestate.Snapshot { return f.staged[f.stagedIn(name)] }

// digests describes the visible states that are filled and have rows, by name.
func (f *switchRows) digests() (all []txstate.StateDigest, _ error) {
	for _, s := range f.Filled {
		if f.Private[s.Name] {
			continue
		}
		d, err := f.from(s.Name).StateDigest(f.ctx, s.Name)
		if err != nil {
			return nil, err
		}
		if d.Rows > 0 {
			all = append(all, txstate.StateDigest{State: d.State, Writes: d.Rows, Digest: d.Digest})
		}
	}
	sorting.Sort(all, func(a, b txstate.StateDigest) int { return strings.Compare(a.State, b.State) })
	return all, nil
}

// complete adds the rows to a migration of the store.
func (f *switchRows) complete(m *pebblestate.Migration) error {
	for _, s := range f.Filled {
		if _, resent := f.Resend[s.Name]; resent {
			f.fill(s, f.filledRows(s.Name))
		}
	}
	for _, s := range f.Begin {
		if f.stagedIn(s.Name) == nil {
			f.fill(s, concat())
		}
	}
	if f.Suspended != nil {
		f.fill(runaway.Schema(), suspendedRows(f.Suspended))
	}
	m.Writes = map[string][]state.Write{}
	for _, index := range indexes() {
		writes, err := f.updateIndex(index)
		if err != nil {
			return err
		}
		if len(writes) > 0 {
			m.Writes[index.Name] = writes
		}
	}
	m.Filled, m.Fill = f.filled, f.put
	return nil
}

// fill gives a state these rows and no others.
func (f *switchRows) fill(s state.Schema, source rows) {
	f.filled = append(f.filled, s)
	f.sources = append(f.sources, source)
}

// put implements pebblestate.Migration.Fill.
func (f *switchRows) put(put pebblestate.PutWrite) error {
	for i, s := range f.filled {
		err := eachRow(f.sources[i], func(key, val []byte) error {
			return put(s.Name, state.Write{Op: state.Set, Key: key, Value: val})
		})
		if err != nil {
			return phrase.Errorf("%s: %w", phrase.State(s.Name), err)
		}
	}
	return nil
}

// scan yields the rows of a state in the order that is cheapest to read.
func (f *switchRows) scan(snap *pebblestate.Snapshot, name string) rows {
	if pebblestate.InSlots(snap, name) { // each shard would cost a request to every slot
		return snap.Scan(f.ctx, name, nil, nil)
	}
	var shards []rows
	for shard := range snap.Shards() {
		shards = append(shards, snap.ScanShard(f.ctx, name, shard, nil, nil))
	}
	return concat(shards...)
}

func concat(parts ...rows) rows {
	return func(yield func(pebblestate.Row, error) bool) {
		for _, part := range parts {
			for row, err := range part {
				if !yield(row, err) {
					return
				}
			}
		}
	}
}

// mapped yields the converted rows of a source, without those for which convert returns plan.ErrRowDeleted.
func mapped(source rows, convert func(pebblestate.Row) (pebblestate.Row, error)) rows {
	return func(yield func(pebblestate.Row, error) bool) {
		for row, err := range source {
			if err == nil {
				row, err = convert(row)
			}
			if !errors.Is(err, plan.ErrRowDeleted) && !yield(row, err) {
				return
			}
		}
	}
}
