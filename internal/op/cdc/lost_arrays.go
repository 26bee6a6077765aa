package cdc

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

func mayHaveArrays(columns []state.Column) bool {
	return slices.ContainsFunc(columns, func(c state.Column) bool {
		return c.Type == "any" || c.Type == "object" || strings.HasPrefix(c.Type, "list")
	})
}

// minToasted is the size of the smallest array, as JSON, that is taken to be stored out of line. PostgreSQL does that only
// to the largest values of a row that exceeds 2 KB.
const minToasted = 128

// checkLostArray checks if an event from PostgreSQL may replace a stored array or object with null although it has not
// changed. Debezium has no placeholder for the unchanged TOAST values of most such types. An old row with the value shows
// that the database has logged it. next is the new row, or nil for the delete of a key change.
func (o *rules) checkLostArray(e *Event, stored, next []byte) error {
	if !e.detailed || e.Position.LSN == 0 {
		return nil
	}
	take := func(row *[]byte) (v value.Value) {
		if len(*row) > 0 {
			v, *row, _ = value.ViewBinary(*row) // whatever reads the row reports that it is corrupt
		}
		return v
	}
	old := e.Before
	for _, c := range o.columns {
		was := take(&stored)
		logged := take(&old)
		is := take(&next)
		if !isNull(is) || !isNull(logged) || !isCompound(was) {
			continue
		}
		w := plan.Warning{
			Subject: "table " + o.table + ", column " + c.Name,
			Text: fmt.Sprintf("an update of the key %s lacks the old value, and may replace it with null by mistake: "+
				"Debezium sends null for an unchanged TOAST value of a type such as numeric[]", value.KeyText(e.Key)),
			Remedy: "set REPLICA IDENTITY FULL in the database, and take a new snapshot",
		}
		if len(value.AppendJSON(nil, was)) < minToasted {
			o.c.Warn(w)
			continue
		}
		if err := checkRisk(o.c.Warn, e, debezium.NullArrays, w); err != nil {
			return err
		}
	}
	return nil
}

// isNull also recognizes the JSON text that the rows of Go hold for an invalid codec.Null of a slice or a struct.
func isNull(v value.Value) bool {
	return v.IsNull() || v.Kind() == value.String && strings.HasPrefix(v.Str(), `{"V":`) && strings.HasSuffix(v.Str(), `"Valid":false}`)
}

// isCompound reports whether a value is a list or an object that is not empty. The rows of Go hold those as JSON text.
func isCompound(v value.Value) bool {
	if isNull(v) {
		return false
	}
	text := value.AppendJSON(nil, v)
	return len(text) > 2 && (text[0] == '[' || text[0] == '{')
}
