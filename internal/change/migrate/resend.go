package migrate

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
)

// Resend describes the fill of an operator's state whose keys all get a timer at plan.WakeAtOnce.
type Resend struct {
	Deletes bool // the old rows are merged in, so that obsolete ones are deleted
	// KeepsClosed exempts the rows of closed windows in the state of an upsert from that deletion.
	KeepsClosed bool
	// Merge returns the value of a key, given the old and the new one. Either can be nil.
	Merge func(was, is []byte) ([]byte, error)
	// FormerKey and NewKey are set if the key gains columns or gets a wider type. FormerKey returns the old key for a
	// new value, and NewKey returns the new key for an old value.
	FormerKey, NewKey func(val []byte) ([]byte, error)
	// OldSpelling and NewSpelling are set if the destination distinguishes keys that the engine treats as equal. They
	// return the key of an old and of a new value, as it is written to the destination.
	OldSpelling, NewSpelling func(val []byte) ([]byte, error)
}

// respelled returns nil if an old and a new value have the same key in the destination. Otherwise the old row must be
// deleted there, and respelled returns the key under which the state keeps that row until then.
func (r Resend) respelled(was, is []byte) ([]byte, error) {
	if r.OldSpelling == nil {
		return nil, nil
	}
	old, err := r.OldSpelling(was)
	if err != nil {
		return nil, err
	}
	if now, err := r.NewSpelling(is); err != nil || bytes.Equal(old, now) {
		return nil, err
	}
	return old, nil
}

// obsolete returns a row of the old state as it waits for its deletion, or plan.ErrRowDeleted if it needs none.
func (f *switchRows) obsolete(r Resend, name string, old pebblestate.Row) (row pebblestate.Row, err error) {
	row.Key = old.Key
	if r.NewKey != nil {
		if row.Key, err = r.NewKey(old.Value); err != nil || len(row.Key) == 0 {
			return row, cmp.Or(err, plan.ErrRowDeleted)
		}
	}
	now, stays, err := f.from(name).Get(f.ctx, name, row.Key)
	if err == nil && stays {
		row.Key, err = r.respelled(old.Value, now)
		stays = row.Key == nil
	} else if err == nil && r.KeepsClosed {
		stays, err = f.isClosed(name, old.Value)
	}
	if err != nil || stays {
		return row, cmp.Or(err, plan.ErrRowDeleted)
	}
	row.Value, err = r.Merge(old.Value, nil)
	return row, err
}

// isClosed reports whether a value in the old state of an upsert has the row of a closed window.
func (f *switchRows) isClosed(name string, val []byte) (bool, error) {
	identity, err := upsert.Identity(val)
	if len(identity) == 0 { // an earlier migration has found it obsolete
		return false, err
	}
	copied, isCopied, err := f.was.Get(f.ctx, plan.RoleInputs.Of(f.oldName(name)), identity)
	return !isCopied || updating.IsFinal(copied), err
}

// The old values of a sink's filled rows are read together, because each read is a round trip if the slots of a cluster
// hold them. These limit one such read.
const (
	lookupRows  = 4096
	lookupBytes = 4 << 20
)

// resentRow is a filled row, and the key that it may have had.
type resentRow struct {
	pebblestate.Row
	formerKey []byte
}

// resentPieces yields the filled rows in pieces, each sorted by the former keys.
func (r Resend) resentPieces(filled rows) iter.Seq2[[]resentRow, error] {
	return func(yield func([]resentRow, error) bool) {
		var piece []resentRow
		size := 0
		flush := func() bool {
			full := piece
			piece, size = nil, 0
			slices.SortStableFunc(full, func(a, b resentRow) int { return bytes.Compare(a.formerKey, b.formerKey) })
			return yield(full, nil)
		}
		for row, err := range filled {
			next := resentRow{Row: row, formerKey: row.Key}
			if err == nil && r.FormerKey != nil {
				next.formerKey, err = r.FormerKey(row.Value)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			piece = append(piece, next)
			size += len(row.Key) + len(row.Value)
			if isFull := len(piece) == lookupRows || size >= lookupBytes; isFull && !flush() {
				return
			}
		}
		flush()
	}
}

// mergedPiece yields the rows of a piece, each merged with the value that it has had in the stored state oldName.
func (f *switchRows) mergedPiece(r Resend, oldName string, piece []resentRow) rows {
	return func(yield func(pebblestate.Row, error) bool) {
		var keys [][]byte
		for _, row := range piece {
			keys = append(keys, row.formerKey)
		}
		rest := piece
		for old, err := range query.GetMany(f.ctx, f.was, oldName, slices.CompactFunc(keys, bytes.Equal)) {
			if err != nil {
				yield(pebblestate.Row{}, err)
				return
			}
			for ; len(rest) > 0 && bytes.Compare(rest[0].formerKey, old.Key) <= 0; rest = rest[1:] {
				var was []byte
				if bytes.Equal(rest[0].formerKey, old.Key) {
					was = old.Value
				}
				if !yield(r.mergedRow(was, rest[0].Row)) {
					return
				}
			}
		}
		for _, row := range rest {
			if !yield(r.mergedRow(nil, row.Row)) {
				return
			}
		}
	}
}

// mergedRow merges a filled row with the value of its former key, unless that is nil or has belonged to another row.
func (r Resend) mergedRow(was []byte, row pebblestate.Row) (_ pebblestate.Row, err error) {
	if r.FormerKey != nil && was != nil {
		key, keyErr := r.NewKey(was)
		spelling, err := r.respelled(was, row.Value)
		if err := cmp.Or(keyErr, err); err != nil {
			return row, err
		}
		if !bytes.Equal(key, row.Key) || spelling != nil {
			was = nil
		}
	}
	row.Value, err = r.Merge(was, row.Value)
	return row, err
}

// filledRows yields the rows that a filled state gets. For that of a sink, those that only the old one has come last.
func (f *switchRows) filledRows(name string) rows {
	filled := f.scan(f.from(name), name)
	r, resent := f.Resend[name]
	if !resent {
		return filled
	}
	if !r.Deletes {
		return mapped(filled, func(row pebblestate.Row) (pebblestate.Row, error) { return r.mergedRow(nil, row) })
	}
	oldName := f.oldName(name)
	merged := func(yield func(pebblestate.Row, error) bool) {
		for piece, err := range r.resentPieces(filled) {
			if err != nil {
				yield(pebblestate.Row{}, err)
				return
			}
			for row, err := range f.mergedPiece(r, oldName, piece) {
				if !yield(row, err) {
					return
				}
			}
		}
	}
	obsolete := func(old pebblestate.Row) (pebblestate.Row, error) { return f.obsolete(r, name, old) }
	return concat(merged, mapped(f.scan(f.was, oldName), obsolete))
}

// timersAtOnce yields a timer for the key of each row of a state.
func timersAtOnce(name string, source rows) rows {
	return mapped(source, func(row pebblestate.Row) (pebblestate.Row, error) {
		return pebblestate.Row{Key: compute.TimerKey(name, plan.WakeAtOnce, row.Key), Value: []byte{}}, nil
	})
}
