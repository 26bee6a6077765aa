package cdc

import (
	"bytes"
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
)

// Alteration changes the columns of the rows that a table keeps in its positions and its moves.
type Alteration struct {
	// Row converts an encoded row.
	Row func(row []byte) ([]byte, error)
	// From has, for each new column, the index of the old one, or -1.
	From []int
}

// Position converts a value of States.Positions.
func (a Alteration) Position(key, val []byte) (_ []byte, err error) {
	if bytes.HasPrefix(key, value.AppendKeyNull(nil)) { // a header, which has no row
		return val, nil
	}
	var k keyState
	if err := k.read(val); err != nil {
		return nil, err
	}
	for i := range k.versions {
		if k.versions[i].row, err = a.Row(k.versions[i].row); err != nil {
			return nil, err
		}
	}
	waiting, err := readWaiting(k.waiting)
	if err != nil {
		return nil, err
	}
	k.waiting = nil
	for i := range waiting {
		if err := a.event(&waiting[i]); err != nil {
			return nil, err
		}
		k.waiting = enc.AppendBytes(k.waiting, waiting[i].append(nil))
	}
	return k.append(nil), nil
}

func (a Alteration) event(e *Event) (err error) {
	if e.Op.Sets() {
		if e.Row, err = a.Row(e.Row); err != nil {
			return err
		}
	}
	if e.Before != nil {
		if e.Before, err = a.Row(e.Before); err != nil {
			return err
		}
		e.Before = nonNil(e.Before)
	}
	var unchanged []int
	for column, old := range a.From {
		if slices.Contains(e.Unchanged, old) {
			unchanged = append(unchanged, column)
		}
	}
	e.Unchanged = unchanged
	return nil
}

// Move converts a value of States.Moves.
func (a Alteration) Move(key, val []byte) ([]byte, error) {
	if !bytes.HasPrefix(key, value.AppendKeyInt(onlyKey, nodeMoved)) {
		return val, nil
	}
	h, err := readHalf(val)
	if err != nil || h.content == nil {
		return val, err
	}
	row, err := a.Row(h.content)
	h.content = nonNil(row)
	return h.append(nil), err
}
