package migrate

import (
	"bytes"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
)

// Resend describes the fill of an operator's state whose keys all get a timer at plan.WakeAtOnce.
type Resend struct {
	Deletes bool // the old rows are merged in, so that obsolete ones are deleted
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

// obsoleteKey returns the key under which a row of the old state waits for its deletion. ok is false if it needs none.
func (f *switchRows) obsoleteKey(r Resend, name string, old pebblestate.Row) (key []byte, ok bool, err error) {
	key = old.Key
	if r.NewKey != nil {
		if key, err = r.NewKey(old.Value); err != nil || len(key) == 0 {
			return nil, false, err
		}
	}
	now, stays, err := f.from(name).Get(f.ctx, name, key)
	if err != nil || !stays {
		return key, true, err
	}
	key, err = r.respelled(old.Value, now)
	return key, key != nil, err
}

// oldValue returns the value that a filled row has had, or nil.
func (f *switchRows) oldValue(r Resend, oldName string, row pebblestate.Row) ([]byte, error) {
	if r.FormerKey == nil {
		old, _, err := f.was.Get(f.ctx, oldName, row.Key)
		return old, err
	}
	former, err := r.FormerKey(row.Value)
	if err != nil {
		return nil, err
	}
	old, _, err := f.was.Get(f.ctx, oldName, former)
	if err != nil {
		return nil, err
	}
	if key, err := r.NewKey(old); err != nil || !bytes.Equal(key, row.Key) { // then it was another row
		return nil, err
	}
	if key, err := r.respelled(old, row.Value); err != nil || key != nil {
		return nil, err
	}
	return old, nil
}

// filledRows yields the rows that a filled state gets.
func (f *switchRows) filledRows(name string) rows {
	if r, resent := f.Resend[name]; resent {
		return f.merged(r, name)
	}
	return f.scan(f.from(name), name)
}

// merged yields the new keys of a state, and then those that only the old one has.
func (f *switchRows) merged(r Resend, name string) rows {
	was := f.was
	is := f.from(name)
	oldName := f.oldName(name)
	return func(yield func(pebblestate.Row, error) bool) {
		for row, err := range f.scan(is, name) {
			var old []byte
			if err == nil && r.Deletes {
				old, err = f.oldValue(r, oldName, row)
			}
			if err == nil {
				row.Value, err = r.Merge(old, row.Value)
			}
			if !yield(row, err) {
				return
			}
		}
		if !r.Deletes {
			return
		}
		for row, err := range f.scan(was, oldName) {
			obsolete := false
			if err == nil {
				row.Key, obsolete, err = f.obsoleteKey(r, name, row)
			}
			if err == nil && !obsolete {
				continue
			}
			if err == nil {
				row.Value, err = r.Merge(row.Value, nil)
			}
			if !yield(row, err) {
				return
			}
		}
	}
}

// timersAtOnce yields a timer for the key of each row of a state.
func timersAtOnce(name string, source rows) rows {
	return mapped(source, func(row pebblestate.Row) (pebblestate.Row, error) {
		return pebblestate.Row{Key: compute.TimerKey(name, plan.WakeAtOnce, row.Key), Value: []byte{}}, nil
	})
}
