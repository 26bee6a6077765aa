package migrate

import (
	"bytes"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
)

// Resend describes the fill of an operator's state whose keys all get a timer at plan.WakeAtOnce.
type Resend struct {
	Deletes bool // the keys and values that the state has had count too
	// Merge returns the value of a key, given the old and the new one. Either can be nil.
	Merge func(was, is []byte) ([]byte, error)
	// If the key gets further columns, FormerKey returns the old key for a new value, and NewKey the reverse.
	FormerKey, NewKey func(val []byte) ([]byte, error)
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
	ctx, was, is, oldName := f.ctx, f.was, f.from(name), f.oldName(name)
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
			if err == nil && r.NewKey != nil {
				row.Key, err = r.NewKey(row.Value)
				if err == nil && len(row.Key) == 0 {
					continue
				}
			}
			stays := false
			if err == nil {
				_, stays, err = is.Get(ctx, name, row.Key)
			}
			if stays {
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
