package replica

import (
	"errors"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// hasUnfit reports whether a row has an unfit value.
func hasUnfit(row []byte) bool {
	_, err := value.DecodeRow(nil, row)
	return value.IsUnfit(err)
}

// FitsNow reports whether a stored row of a source's table has an unfit value that its declared type takes by now.
func FitsNow(source *plan.Received, schema state.Schema, key, row []byte) bool {
	fits := func(columns []state.Column, encoded []byte, decode func([]byte) (value.Value, []byte, error)) bool {
		for _, c := range columns {
			_, rest, err := decode(encoded)
			unfit, is := errors.AsType[*value.UnfitError](err) // whatever reads a corrupt row reports it
			if is && source.Table.CheckValue(c.Name, []byte(unfit.Text)) == nil {
				return true
			}
			encoded = rest
		}
		return false
	}
	return fits(schema.Key, key, value.ViewKey) || fits(schema.Values, row, value.ViewBinary)
}
