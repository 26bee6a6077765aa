package migrate

import (
	"context"
	"iter"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// This file says which rows each state has after a migration.

// rows yields rows of a state, whose bytes stay valid.
type rows = iter.Seq2[pebblestate.Row, error]

// filler provides the rows of the states that Edits replace.
type filler struct {
	*Edits
	ctx context.Context
	// These read the store before the migration, Edits.From and Edits.CopiesFrom. The last two may be nil.
	was, from, copies *pebblestate.Snapshot

	filled  []state.Schema
	sources []rows // as filled
}

func newFiller(ctx context.Context, db *pebblestate.DB, m *Edits) (f *filler, err error) {
	f = &filler{Edits: m, ctx: ctx}
	f.was, err = db.Snapshot()
	if err == nil && m.From != nil {
		f.from, err = m.From.Snapshot()
	}
	if err == nil && m.CopiesFrom != nil {
		f.copies, err = m.CopiesFrom.Snapshot()
	}
	if err != nil {
		f.close()
		return nil, err
	}
	return f, nil
}

func (f *filler) close() {
	for _, snap := range []*pebblestate.Snapshot{f.was, f.from, f.copies} {
		if snap != nil {
			snap.Close() //nolint:errcheck // it only reads
		}
	}
}

// digests describes the visible states that are refilled and have rows, by name.
func (f *filler) digests() (all []txstate.StateDigest, _ error) {
	for _, s := range f.Refill {
		if f.Private[s.Name] {
			continue
		}
		d, err := f.from.StateDigest(f.ctx, s.Name)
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
func (f *filler) complete(m *pebblestate.Migration) error {
	for _, s := range f.Refill {
		f.fill(s, f.refilled(s.Name))
	}
	for _, s := range f.Copies {
		old := s.Name
		s.Name = f.newName(old)
		if i := slices.IndexFunc(f.Schemas, func(o state.Schema) bool { return o.Name == s.Name }); i >= 0 {
			s = f.Schemas[i]
		}
		f.fill(s, f.scan(f.copies, old))
	}
	for _, r := range f.Reorder {
		f.rewrite(r.Schema, func(_, cells []byte) ([]byte, error) { return agg.Reorder(nil, cells, r.Order) })
	}
	for _, a := range f.Alter {
		f.alter(a)
	}
	for _, x := range f.Reindex {
		f.reindex(x)
	}
	for _, s := range f.Begin {
		f.fill(s, concat())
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
func (f *filler) fill(s state.Schema, source rows) {
	f.filled, f.sources = append(f.filled, s), append(f.sources, source)
}

// rewrite converts the value of each stored row of a state.
func (f *filler) rewrite(s state.Schema, convert func(key, val []byte) ([]byte, error)) {
	f.fill(s, mapped(f.scan(f.was, f.oldName(s.Name)), func(row pebblestate.Row) (_ pebblestate.Row, err error) {
		row.Value, err = convert(row.Key, row.Value)
		return row, err
	}))
}

// reindex fills an index from its view.
func (f *filler) reindex(x Reindexed) {
	view, encode := f.scan(f.was, f.oldName(x.View)), x.NewEncoder(f.was.Shards())
	if f.refills(x.View) {
		view = f.refilled(x.View)
	}
	f.fill(x.Schema, mapped(view, func(row pebblestate.Row) (pebblestate.Row, error) {
		key, val, err := encode(row.Key, row.Value)
		return pebblestate.Row{Key: slices.Clone(key), Value: slices.Clone(val)}, err
	}))
}

// put implements pebblestate.Migration.Fill.
func (f *filler) put(put pebblestate.PutWrite) error {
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

// scan yields the rows of a state in the order in which they are stored.
func (f *filler) scan(snap *pebblestate.Snapshot, name string) rows {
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

func mapped(source rows, convert func(pebblestate.Row) (pebblestate.Row, error)) rows {
	return func(yield func(pebblestate.Row, error) bool) {
		for row, err := range source {
			if err == nil {
				row, err = convert(row)
			}
			if !yield(row, err) {
				return
			}
		}
	}
}
