package relayout

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// viewEdit converts the rows of a view. Package view describes their layout.
type viewEdit struct {
	*plandiff.Rewrite
	columns []state.Column // the new ones
}

func viewSteps(w *plandiff.Rewrite) []Step {
	e := viewEdit{w, slices.Concat(w.Is.Rows.Key, w.Is.Rows.Values)}
	copies := w.Is.Companions[plan.RoleCopies]
	count := func(key, val []byte) (_, _ []byte, err error) {
		key, _, err = e.row(key, nil)
		return key, val, err
	}
	return []Step{{From: w.Is.Rows.Name, To: w.Is.Rows, Row: e.row}, {From: copies.Name, To: *copies, Row: count}}
}

func (e viewEdit) row(key, val []byte) (newKey, newVal []byte, _ error) {
	stored, copyNumber, err := e.decode(key, val)
	if err != nil {
		return nil, nil, err
	}
	newVal = []byte{}
	for i, o := range e.Origins {
		v := o.Initial
		if o.From != plan.Added {
			v = Widened(stored[o.From], e.columns[i].Type)
		}
		if i < len(e.Is.Rows.Key) {
			newKey = value.AppendKey(newKey, v)
		} else {
			newVal = value.AppendBinary(newVal, v)
		}
	}
	switch e.IsScales {
	case plan.ScalesInKey:
		newKey = value.AppendKey(newKey, e.scales(stored))
	case plan.ScalesInValue:
		newVal = value.AppendBinary(newVal, e.scales(stored))
	case plan.NoScales:
	}
	return append(newKey, copyNumber...), newVal, nil
}

// decode returns the columns of a stored row, followed by its scales if it has any.
func (e viewEdit) decode(key, val []byte) (columns []value.Value, copyNumber []byte, err error) {
	inKey, inValue := len(e.Was.Rows.Key), len(e.Was.Rows.Values)
	switch e.WasScales {
	case plan.ScalesInKey:
		inKey++
	case plan.ScalesInValue:
		inValue++
	case plan.NoScales:
	}
	columns = make([]value.Value, inKey+inValue)
	for i := 0; i < len(columns) && err == nil; i++ {
		if i < inKey {
			columns[i], key, err = value.DecodeKey(key)
		} else {
			columns[i], val, err = value.ViewBinary(val)
		}
	}
	return columns, key, err
}

// scales returns the scales of a row under the new positions of their columns.
func (e viewEdit) scales(stored []value.Value) value.Value {
	scales := []byte{}
	if e.WasScales == plan.NoScales {
		return value.BytesOf(scales)
	}
	for i, o := range e.Origins {
		for r := enc.NewReader(stored[len(stored)-1].Bytes()); len(r.Rest()) > 0 && r.Err() == nil; {
			position, scale := r.Uvarint(), r.Uvarint()
			if int(position) == o.From {
				scales = enc.AppendUvarint(enc.AppendUvarint(scales, uint64(i)), scale)
			}
		}
	}
	return value.BytesOf(scales)
}
