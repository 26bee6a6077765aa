// Package query reads committed results for people and programs. The rows of a state need only the schema that is stored
// with it. Streams and declared queries need the pipeline's plan.
package query

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/ttl"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// Schema returns the schema of a state in a snapshot. If the state does not exist, the error lists the states that do.
func Schema(snap *pebblestate.Snapshot, name string) (state.Schema, error) {
	t, err := NewAnswers(nil).Table(snap, name)
	if err != nil {
		return state.Schema{}, err
	}
	return t.Schema, nil
}

// Columns returns the key columns of a state, followed by its value columns.
func Columns(s state.Schema) []state.Column {
	cols := append([]state.Column(nil), s.Key...)
	if s.Kind == "opaque" {
		return append(cols, state.Column{Name: "value", Type: "bytes"})
	}
	return append(cols, s.Values...)
}

// StoredRows yields the encoded rows of a state, in key order.
func StoredRows(ctx context.Context, snap *pebblestate.Snapshot, s state.Schema) iter.Seq2[pebblestate.Row, error] {
	if s.Kind != "opaque" {
		return snap.Scan(ctx, s.Name, nil, nil)
	}
	return (&Table{Schema: s, snap: snap}).Scan(ctx, Span{}, nil)
}

// Rows passes the rows whose leading key columns equal keys (all rows if there are none) to emit, in key order. The
// row may be used until emit returns.
func Rows(ctx context.Context, snap *pebblestate.Snapshot, s state.Schema, keys []string, emit func(row []value.Value) error) error {
	return (&Table{Schema: s, snap: snap}).Rows(ctx, keys, emit)
}

// Decode appends the key columns and then the value columns of a stored row to row, and returns the result.
func Decode(row []value.Value, s state.Schema, key, val []byte) ([]value.Value, error) {
	return DecodeUsed(row, s, key, val, nil)
}

// DecodeUsed is Decode for a reader of some of the Columns, or of all if used is nil. In the other columns, a value that
// its declared type cannot hold is null instead of an error.
func DecodeUsed(row []value.Value, s state.Schema, key, val []byte, used []bool) ([]value.Value, error) {
	start := len(row)
	row, err := decode(row, s, key, val, used)
	if IsUnfit(s, err) {
		return row, Unfit(s, len(row)-start, err)
	}
	if err == nil && slices.ContainsFunc(row, isInvalidJSON) {
		err = errors.New("it holds invalid JSON")
	}
	if err != nil {
		err = phrase.NewError(batch.Permanent, batch.CodeStoreDamaged, "query",
			phrase.Errorf("%s, key %x: %w", phrase.State(s.Name), key, err), remedy.Restore)
	}
	return row, err
}

// IsUnfit reports whether a decoder's error stands for an unfit value of a state. Only a state of rows can be the copy
// of a database's table. In any other state, the tag of an unfit value is corruption.
func IsUnfit(s state.Schema, err error) bool { return s.Kind == "rows" && value.IsUnfit(err) }

// Unfit returns the error for a read of a value that its declared type cannot hold. column is an index in Columns.
func Unfit(s state.Schema, column int, cause error) error {
	return batch.NewError(batch.Permanent, batch.CodeViewFailed, "table "+s.Name,
		pgerror.Errorf(pgerror.DataException, "column %s: %w", Columns(s)[column].Name, cause),
		"correct or delete the row in the database, select only other columns, or declare a type that takes the value")
}

// Key decodes the leading columns of a key, as many as there are.
func Key(s state.Schema, key []byte) ([]value.Value, error) {
	var row []value.Value
	for range s.Key {
		if len(key) == 0 {
			break
		}
		v, rest, err := value.DecodeKey(key)
		if err != nil {
			return row, err
		}
		row = append(row, v)
		key = rest
	}
	return row, nil
}

// isInvalidJSON reports whether a value is marked as JSON but is not valid JSON. The decoders do not check that.
func isInvalidJSON(v value.Value) bool {
	if v.Kind() == value.List {
		return slices.ContainsFunc(v.List(), isInvalidJSON)
	}
	return v.IsJSON() && !json.Valid([]byte(v.Str()))
}

func decode(row []value.Value, s state.Schema, key, val []byte, used []bool) ([]value.Value, error) {
	ignored := func(column int, err error) bool { return used != nil && !used[column] && IsUnfit(s, err) }
	for i := range s.Key {
		v, rest, err := value.DecodeKey(key)
		if err != nil && !ignored(i, err) {
			return row, err
		}
		row = append(row, v)
		key = rest
	}
	switch s.Kind {
	case "aggregate":
		return aggcell.Results(row, val)
	case "opaque":
		return append(row, value.BytesOf(ttl.Shown(s, val))), nil
	}
	for i := range s.Values {
		v, rest, err := value.DecodeBinary(val)
		if err != nil && !ignored(len(s.Key)+i, err) {
			return row, err
		}
		row = append(row, v)
		val = rest
	}
	return row, nil
}
