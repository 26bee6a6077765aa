package spectest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/spec"
	"github.com/tridentd/tridentd/state"
)

// compare compares the states, the sink output and the rejected rows after batch txid with the expected ones. It
// returns a message for each that differs.
func (r *run) compare(ctx context.Context, txid batch.Txid, snap *pebblestate.Snapshot) (failures []string, err error) {
	want := &r.test.Batches[txid-1].Expect
	for _, name := range want.Names {
		diff, err := r.compareState(ctx, txid, snap, name, want.States[name])
		if err != nil {
			return nil, err
		}
		if diff != "" {
			failures = append(failures, diff)
		}
	}
	for _, name := range want.Outputs {
		if diff := r.compareSink(txid, name, want.Sinks[name]); diff != "" {
			failures = append(failures, diff)
		}
	}
	diff, err := r.compareRejected(ctx, txid, snap, want.Rejected)
	if diff != "" {
		failures = append(failures, diff)
	}
	return failures, err
}

func (r *run) compareState(ctx context.Context, txid batch.Txid, snap *pebblestate.Snapshot, name string, want *spec.Literal) (string, error) {
	table, err := r.answers.Table(snap, name)
	if err != nil {
		return "", err
	}
	if err := table.Check(ctx); err != nil {
		return "", err
	}
	schema := table.Schema
	cols := query.Columns(schema)
	unique := table.Stream == nil && len(cols) > len(schema.Key) // a stream or a view can have a row several times
	if err := r.checkRows(want, "state "+name, cols, schema.Key, unique); err != nil {
		return "", err
	}
	d := difference{cols: cols}
	found := make([]bool, len(want.List))
	err = table.Rows(ctx, nil, func(row []value.Value) error {
		i := findExpected(row, len(schema.Key), cols, want.List, found)
		if i < 0 {
			d.got(row)
			return nil
		}
		found[i] = true
		if !equalAll(row, cols, want.List[i]) {
			d.want(want.List[i])
			d.got(row)
		}
		return nil
	})
	for i, l := range want.List {
		if !found[i] {
			d.want(l)
		}
	}
	return d.text(fmt.Sprintf("%s: after batch %d state %s isn't as expected", r.test.PlaceOf(want), txid, name)), err
}

// findExpected returns the index of an expected row that is not yet found and has the same key as row, or -1. There can
// be several, because 1 and 1.0 are different values of an untyped key, but are equal in a test. In that case it
// prefers a row whose other columns match too.
func findExpected(row []value.Value, key int, cols []state.Column, want []*spec.Literal, found []bool) int {
	first := -1
	for i, l := range want {
		if found[i] || !equalAll(row[:key], cols, l) {
			continue
		}
		if equalAll(row, cols, l) {
			return i
		}
		if first < 0 {
			first = i
		}
	}
	return first
}

// checkRows reports expected rows that can't be compared. unique says that no two rows can have the same key.
func (r *run) checkRows(want *spec.Literal, what string, cols, key []state.Column, unique bool) error {
	if err := r.checkColumns(want, what, cols); err != nil {
		return err
	}
	for i, l := range want.List {
		for _, c := range key {
			if l.Fields[c.Name] == nil {
				return r.test.ProblemAt(l, "", "a row of %s needs the key column %s", what, c.Name)
			}
		}
		for _, other := range want.List[:i] {
			if unique && len(key) > 0 && !slices.ContainsFunc(key, func(c state.Column) bool { return l.Fields[c.Name].String() != other.Fields[c.Name].String() }) {
				return r.test.ProblemAt(l, "", "two rows of %s have the same key", what)
			}
		}
	}
	if unique && len(key) == 0 && len(want.List) > 1 {
		return r.test.ProblemAt(want.List[1], "", "%s has no key, so it has at most one row", what)
	}
	return nil
}

// checkColumns returns an error if an expected row has a field that is not in cols.
func (r *run) checkColumns(want *spec.Literal, what string, cols []state.Column) error {
	for _, l := range want.List {
		for _, k := range l.Keys {
			if !slices.ContainsFunc(cols, func(c state.Column) bool { return c.Name == k }) {
				return r.test.ProblemAt(l.Fields[k], "its columns are "+names(cols), "%s has no column %s", what, k)
			}
		}
	}
	return nil
}

func names(cols []state.Column) string {
	var all []string
	for _, c := range cols {
		all = append(all, c.Name)
	}
	return strings.Join(all, ", ")
}

// rejectedRows is the name of a batch's rejected rows in messages.
const rejectedRows = "rejected"

// partOfText is the type of columns that match if they contain the expected text.
const partOfText = "part of a text"

// rejectedColumns are the columns of a rejected row that a test can check.
var rejectedColumns = []state.Column{
	{Name: "source", Type: "string"},
	{Name: "partition", Type: "int"},
	{Name: "offset", Type: "int"},
	{Name: "kind", Type: "string"},
	{Name: "step", Type: partOfText},
	{Name: "cause", Type: partOfText},
	{Name: "key", Type: "string"},
	{Name: "value", Type: "string"},
	{Name: "dead", Type: "bool"},
}

// compareRejected compares a batch's rejected rows and dead letters with the expected rows, in the order of source,
// partition and offset.
func (r *run) compareRejected(ctx context.Context, txid batch.Txid, snap *pebblestate.Snapshot, want *spec.Literal) (string, error) {
	schema, err := query.Schema(snap, compute.RejectedState)
	if err != nil {
		return "", err
	}
	var have [][]value.Value
	err = query.Rows(ctx, snap, schema, nil, func(row []value.Value) error {
		// source, topic, partition, offset, n; kind, step, cause, txid, timestamp, key, value
		if row[8].Int() != int64(txid) {
			return nil
		}
		var copied []value.Value
		for _, i := range []int{0, 2, 3, 5, 6, 7, 10, 11} {
			v := row[i].Clone()
			if v.Kind() == value.Bytes {
				v = value.StringOf(string(v.Bytes()))
			}
			copied = append(copied, v)
		}
		have = append(have, append(copied, value.BoolOf(false)))
		return nil
	})
	if err != nil {
		return "", err
	}
	letters, err := r.letters(txid)
	if err != nil {
		return "", err
	}
	have = append(have, letters...)
	slices.SortStableFunc(have, func(a, b []value.Value) int { // by source, partition, offset
		return cmp.Or(strings.Compare(a[0].Str(), b[0].Str()), cmp.Compare(a[1].Int(), b[1].Int()), cmp.Compare(a[2].Int(), b[2].Int()))
	})
	place := r.test.Place
	var expected []*spec.Literal
	if want != nil {
		place, expected = r.test.PlaceOf(want), want.List
		if err := r.checkRows(want, rejectedRows, rejectedColumns, nil, false); err != nil {
			return "", err
		}
	}
	d := difference{cols: rejectedColumns}
	for i := range max(len(have), len(expected)) {
		same := i < len(have) && i < len(expected) && equalAll(have[i], rejectedColumns, expected[i])
		if !same && i < len(expected) {
			d.want(expected[i])
		}
		if !same && i < len(have) {
			d.got(have[i])
		}
	}
	return d.text(fmt.Sprintf("%s: batch %d did not reject the expected rows", place, txid)), nil
}

// letters returns the dead letters of a batch, as rows with rejectedColumns.
func (r *run) letters(txid batch.Txid) (rows [][]value.Value, err error) {
	for _, rec := range r.outputs[plan.DeadLettersSink][txid] {
		l, err := deadletter.Read(rec.Key, rec.Value, rec.Headers)
		if err != nil {
			return nil, fmt.Errorf("sink %s, txid %d: %w", plan.DeadLettersSink, txid, err)
		}
		rows = append(rows, []value.Value{
			value.StringOf(l.Partition.Source), value.IntOf(int64(l.Partition.Number)), value.IntOf(l.Offset), value.StringOf(l.Kind), value.StringOf(l.Step),
			value.StringOf(l.Cause), textOrNull(l.Key), textOrNull(l.Value), value.BoolOf(true),
		})
	}
	return rows, nil
}

func textOrNull(b []byte) value.Value {
	if b == nil {
		return value.NullValue()
	}
	return value.StringOf(string(b))
}

// equalAll reports whether a row has the expected value in every column that want lists.
func equalAll(row []value.Value, cols []state.Column, want *spec.Literal) bool {
	for i, v := range row {
		l := want.Fields[cols[i].Name]
		if l != nil && !equal(v, l, cols[i].Type) {
			return false
		}
	}
	return true
}

// equal reports whether a value matches an expected literal. In a column without a declared type, "1" differs from 1.
func equal(v value.Value, l *spec.Literal, typ string) bool {
	switch {
	case v.IsNull() || l.Kind == spec.LiteralNull:
		return v.IsNull() && l.Kind == spec.LiteralNull
	case v.IsNested() || v.IsJSON() || l.Kind == spec.LiteralList || l.Kind == spec.LiteralMap:
		return equalJSON(value.AppendJSON(nil, v), l.AppendJSON(nil))
	}
	if written := l.Kind == spec.LiteralText; typ == vec.Any.String() && written != (v.Kind() == value.String) {
		switch v.Kind() {
		case value.String, value.Int, value.Bool:
			return false
		default:
		}
	}
	text := string(value.AppendText(nil, v))
	switch v.Kind() {
	case value.Float:
		f, err := strconv.ParseFloat(l.Text, 64)
		return err == nil && (f == v.Float() || f != f && v.Float() != v.Float())
	case value.Int, value.Decimal:
		return equalNumbers(text, l.Text)
	case value.Time:
		at, err := time.Parse(time.RFC3339Nano, l.Text)
		return err == nil && at.Equal(v.Time())
	case value.Bytes:
		return text == l.Text || string(v.Bytes()) == l.Text
	default:
	}
	if typ == partOfText {
		return strings.Contains(text, l.Text)
	}
	return text == l.Text
}

func equalNumbers(a, b string) bool {
	x, err := decimal.Parse(a)
	if err != nil {
		return false
	}
	y, err := decimal.Parse(b)
	return err == nil && x.Cmp(y) == 0
}

// equalJSON reports whether two JSON documents are equal. It compares numbers by value, and ignores the order of
// fields.
func equalJSON(a, b []byte) bool {
	var docs [2]any
	for i, text := range [][]byte{a, b} {
		dec := json.NewDecoder(bytes.NewReader(text))
		dec.UseNumber()
		if err := dec.Decode(&docs[i]); err != nil {
			return false
		}
		docs[i] = canonical(docs[i])
	}
	return reflect.DeepEqual(docs[0], docs[1])
}

// canonical replaces each number in a decoded document by its canonical text.
func canonical(doc any) any {
	switch d := doc.(type) {
	case json.Number:
		if x, err := decimal.Parse(d.String()); err == nil {
			return x.String()
		}
	case []any:
		for i := range d {
			d[i] = canonical(d[i])
		}
	case map[string]any:
		for k := range d { // order: the fields are independent
			d[k] = canonical(d[k])
		}
	}
	return doc
}
