package fill

import (
	"bytes"
	"context"
	"errors"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// MapRow converts a row of a state. Rows with different keys must get different keys. The results need to be valid only
// until the next call. If its input does not change between rounds, it can return plan.ErrRowDeleted.
type MapRow = func(key, row []byte) (newKey, newRow []byte, _ error)

// Mapping fills a state with one row for each row of another.
type Mapping struct {
	*Writer
	follower *follower
	subject  string
	convert  MapRow
	paged    *state.Schema // nil unless Unpack has been called
}

// NewMapping returns the step that fills the named state of a staged store. subject names that state in progress
// messages.
func NewMapping(env *Env, from Input, convert MapRow, into *pebblestate.DB, name, subject string) *Mapping {
	return &Mapping{Writer: NewWriter(env, into, name), follower: newFollower(from), subject: subject, convert: convert}
}

// Unpack makes the step convert the keys that share a row of an operator's state one by one. Its MapRow must not change
// those keys.
func (m *Mapping) Unpack(schema *state.Schema) { m.paged = schema }

// Get reads a row of the input as the current round sees it.
func (m *Mapping) Get(ctx context.Context, key []byte) ([]byte, bool, error) {
	return m.follower.is.Get(ctx, m.follower.inputs[0].State, key)
}

// Close releases the step's snapshot.
func (m *Mapping) Close() error {
	m.follower.close()
	return nil
}

// Round brings the state up to date.
func (m *Mapping) Round(ctx context.Context) error {
	f := m.follower
	defer f.end()
	if err := f.begin(); err != nil {
		return err
	}
	var read *meter
	if f.isFirst() {
		read = &meter{report: m.env.Progress, subject: m.subject}
		if err := read.expect(ctx, f.is, f.inputs[0].State); err != nil {
			return err
		}
		read.show()
	}
	err := f.read(ctx, 0, func(key, was, is []byte) error {
		if err := m.change(ctx, key, was, is); err != nil {
			return phrase.Errorf("%s: %w", phrase.State(m.name), err)
		}
		if !m.env.isFull(m.rows, m.bytes) {
			return nil
		}
		read.add(int64(m.rows))
		return m.commit(ctx)
	})
	if err != nil {
		return err
	}
	return m.Flush(ctx)
}

// change adds the writes for one changed row to the piece.
func (m *Mapping) change(ctx context.Context, key, was, is []byte) error {
	if m.paged != nil && paging.IsPacked(m.paged, key) {
		return m.changePacked(ctx, key, is)
	}
	var newKey []byte
	if is != nil {
		mapped, row, err := m.convert(key, is)
		if errors.Is(err, plan.ErrRowDeleted) {
			return nil
		}
		if err != nil {
			return err
		}
		newKey = m.add(state.Set, mapped, row)
	}
	if was == nil {
		return nil
	}
	if m.paged != nil { // its keys do not change, and the old row may refer to others that are gone
		if is == nil {
			m.add(state.Delete, key, nil)
		}
		return nil
	}
	oldKey, _, err := m.convert(key, was)
	if err == nil && (is == nil || !bytes.Equal(oldKey, newKey)) {
		m.add(state.Delete, oldKey, nil)
	}
	return err
}

func (m *Mapping) changePacked(ctx context.Context, key, row []byte) error {
	if row == nil {
		m.add(state.Delete, key, nil)
		return nil
	}
	row, err := paging.Rewrite(ctx, m.paged, m.Get, key, row, func(key, val []byte) ([]byte, error) {
		_, val, err := m.convert(key, val)
		return val, err
	})
	if err == nil {
		m.add(state.Set, key, row)
	}
	return err
}
