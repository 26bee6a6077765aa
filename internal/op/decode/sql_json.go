package decode

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/jsonvalue"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// setJSON stores a field of a JSON document in row i of a column.
func (r *sqlReader) setJSON(c *vec.Column, i int, f *jsonscan.Field) (err error) {
	switch {
	case !r.array, f.Kind == jsonscan.Missing, f.Kind == jsonscan.Null:
		return r.setScalarJSON(c, i, f)
	case f.Kind == jsonscan.String:
		text, err := jsonvalue.Text(f, r.memory.Arena)
		if err != nil {
			return err
		}
		return r.setText(c, i, text)
	case f.Kind != jsonscan.Array:
		return due(f, "an array")
	}
	r.beginArray()
	jsonscan.Elements(f.Raw, func(e jsonscan.Field) bool {
		switch {
		case len(r.elements) == jsonvalue.MaxValues:
			err = jsonvalue.ErrTooMany
		case e.Kind == jsonscan.Array && !r.typ.IsDocument():
			err = pgtext.ErrDimensions
		default:
			err = r.addElement(r.setScalarJSON(&r.element, 0, &e))
		}
		return err == nil
	})
	if err != nil {
		return err
	}
	return r.endArray(c, i)
}

func (r *sqlReader) setScalarJSON(c *vec.Column, i int, f *jsonscan.Field) error {
	switch kind := c.Type.Kind; {
	case f.Kind == jsonscan.Missing, f.Kind == jsonscan.Null:
	case f.Kind == jsonscan.String && r.typ == sqlfunc.JSON:
		return r.setScalarText(c, i, slices.Concat([]byte{'"'}, f.Raw, []byte{'"'}))
	case f.Kind != jsonscan.String && (r.typ == sqlfunc.JSON || r.typ.IsOpaque()):
		return r.setScalarText(c, i, f.Raw)
	case f.Kind == jsonscan.String && kind != vec.Any:
		text, err := jsonvalue.Text(f, r.memory.Arena)
		if err != nil {
			return err
		}
		if kind != vec.Bytes || r.isHexBytea(text) {
			return r.setScalarText(c, i, text)
		}
	case f.Kind == jsonscan.Float && kind == vec.Int:
		return r.setScalarText(c, i, f.Raw)
	case f.Kind == jsonscan.Number && r.typ.Kind == sqlfunc.Date.Kind:
		n, _ := jsonscan.ParseInt(f.Raw) // setJSON refuses what is out of range
		if err := r.checkInteger(n); err != nil {
			return err
		}
	case f.Kind == jsonscan.Number && r.takesDurations():
		if n, ok := jsonscan.ParseInt(f.Raw); ok {
			return r.setDuration(c, i, n)
		}
	}
	return r.inSQL(setJSON(c, i, f, &r.memory))
}
