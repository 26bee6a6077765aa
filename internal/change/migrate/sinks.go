package migrate

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/change/relayout"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/state"
)

// A migration writes to no sink. For a sink in SQL it stores the old and the new rows together, with timers that make
// the next batch write the difference. That batch is recorded, delivered and replayed like any other.

// resends returns the edits for the sinks whose states are filled, by state.
func resends(r *resolution) map[string]Resend {
	all := map[string]Resend{}
	for _, s := range r.Resends {
		convert := rowConverter(s.Written, s.Columns)
		merge := func(was, is []byte) ([]byte, error) {
			if s.KeepsClosed && is == nil && updating.IsFinal(was) { // it may only have expired, so it is not deleted
				is = was
			}
			return updating.ResendConverted(was, is, convert)
		}
		switch {
		case s.Upserts && s.Written == nil && r.Change.Was.State(r.OldName(s.State)) != nil:
			// Its destination may have any of the filled rows, so one that leaves in the next batch is deleted.
			merge = func(_, is []byte) ([]byte, error) { return upsert.Resend(is, is, rowConverter(nil, nil)) }
		case s.Upserts:
			merge = func(was, is []byte) ([]byte, error) { return upsert.Resend(was, is, convert) }
		}
		resend := Resend{Deletes: s.Written != nil, KeepsClosed: s.KeepsClosed && s.Upserts, Merge: merge}
		if s.FormerKey != nil {
			resend.FormerKey = keyMaker(s.Columns, s.FormerKey, appendAsStored)
			resend.NewKey = keyMaker(s.Written, s.Key, appendAsStored)
		}
		if s.Respelled {
			resend.OldSpelling = keyMaker(s.Written, s.Key, appendAsWritten)
			resend.NewSpelling = keyMaker(s.Columns, s.Key, appendAsWritten)
		}
		all[s.State] = resend
	}
	return all
}

// keyMaker returns a function that takes a value of an upsert's state, whose row has the given columns, and encodes
// some of them as a key. The key is empty if the value has no row.
func keyMaker(columns, key []state.Column, add func([]byte, value.Value, state.Column) []byte) func(val []byte) ([]byte, error) {
	values := make([]value.Value, len(columns))
	return func(val []byte) (encoded []byte, _ error) {
		row, err := upsert.Written(val)
		if len(row) == 0 {
			return nil, err
		}
		if err := viewRow(values, row); err != nil {
			return nil, err
		}
		for _, c := range key {
			v := value.NullValue()
			if i := plandiff.ColumnIndex(columns, c.Name); i >= 0 {
				v = relayout.Widened(values[i], c.Type)
			}
			encoded = add(encoded, v, c)
		}
		return encoded, nil
	}
}

// appendAsStored appends a value to a key as an operator does for a column. A whole decimal can stand for an integer.
func appendAsStored(key []byte, v value.Value, c state.Column) []byte {
	if c.Type == "int" || c.Type == "any" {
		return value.AppendUntypedKey(key, v)
	}
	return value.AppendKey(key, v)
}

// appendAsWritten is appendAsStored, but replaces an object by its text.
func appendAsWritten(key []byte, v value.Value, c state.Column) []byte {
	if v.Kind() == value.Object {
		return value.AppendKeyString(key, value.AppendText(nil, v))
	}
	return appendAsStored(key, v, c)
}

// viewRow fills values from an encoded row, whose memory they share.
func viewRow(values []value.Value, row []byte) (err error) {
	for i := 0; i < len(values) && err == nil; i++ {
		values[i], row, err = value.ViewBinary(row)
	}
	return err
}

// rowConverter returns a function that converts an encoded row from one list of columns to another. New columns are
// null.
func rowConverter(from, to []state.Column) func(row []byte) ([]byte, error) {
	if slices.Equal(from, to) {
		return func(row []byte) ([]byte, error) { return row, nil }
	}
	values := make([]value.Value, len(from))
	return func(row []byte) (converted []byte, err error) {
		if err := viewRow(values, row); err != nil {
			return nil, err
		}
		for _, c := range to {
			v := value.NullValue()
			if i := slices.IndexFunc(from, func(old state.Column) bool { return plandiff.Holding(old)(c) }); i >= 0 {
				v = relayout.Widened(values[i], c.Type)
			}
			converted = value.AppendBinary(converted, v)
		}
		return converted, nil
	}
}

// reportSinks warns of each sink that is not corrected, although a migration recomputes a state before it.
func (t *Target) reportSinks(r *plandiff.Resolution) {
	for _, s := range t.Plan.Sinks {
		isKept := func(name string) bool { return !r.Fills(name) }
		states := slices.DeleteFunc(slices.Sorted(slices.Values(t.Plan.Report.SinkStates[s.Name])), isKept)
		if len(states) > 0 && !r.Resent(s.Name) {
			t.warnf("sink %s is downstream of %s and is not corrected: what it has written stays, including "+
				"any rows that are now wrong or deleted. Correct its destination yourself, or start over: empty the "+
				"destinations of all sinks, move %s away and %s, which reads what the sources still hold",
				s.Name, phrase.Names(states), t.Dir, cmdline.Run.With(cmdline.Fresh).Run())
		}
	}
}
