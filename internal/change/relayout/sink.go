package relayout

import (
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
)

// sinkSteps converts the rows that a sink has received. The origins cover only the leading columns, and the others stay.
func sinkSteps(w *plandiff.Rewrite) []Step {
	stored := make([]value.Value, len(w.Origins)+len(w.Was.Rows.Values)-len(w.Is.Rows.Values))
	convert := func(row []byte) (converted []byte, err error) {
		for i := 0; i < len(stored) && err == nil; i++ {
			stored[i], row, err = value.ViewBinary(row)
		}
		for i, o := range w.Origins {
			v := value.NullValue()
			if o.From != plan.Added {
				v = Widened(stored[o.From], w.Is.Rows.Values[i].Type)
			}
			converted = value.AppendBinary(converted, v)
		}
		return append(converted, row...), err
	}
	index := w.Is.Companions[plan.RoleIndex]
	if index == nil { // it has no key, so its only state is the copy of its input
		return []Step{ofValues(&w.Is.Rows, inCopy(convert))}
	}
	edit := upsert.Edit{Row: convert, KeyColumns: len(w.Is.Rows.Key)}
	return []Step{
		ofValues(&w.Is.Rows, edit.Value),
		ofKeys(index, edit.IndexKey),
		ofValues(w.Is.Companions[plan.RoleInputs], inCopy(edit.Identified)),
	}
}

// inCopy applies a conversion to each row in a value of the copy of an operator's input.
func inCopy(convert plan.RewriteValue) plan.RewriteValue {
	return func(val []byte) ([]byte, error) { return updating.RewriteRows(val, convert) }
}
