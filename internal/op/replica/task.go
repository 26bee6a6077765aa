package replica

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/rowchange"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
)

// task is the plan.Task of a table's source. It decodes each record, and sends it to the table.
type task struct {
	sender
	table        *Table
	mem          vec.Arena
	keys, values []field
	columns      []string // the column names of the current records

	tc        *plan.TaskContext
	truncated uint64 // the turn of the last truncate, or 0
	load      []byte // the row of the load state, if the batch changes it
	moves     moves
	sent      int64
	onUnfit   onUnfit           // for new rows
	pieces    pool.List[*piece] // the idle pieces

	// These describe the current record.
	change            rowchange.Change
	turn              uint64
	key, oldKey, body []byte
	unchanged         []bool // by value column
}

// field reads one column of the records.
type field struct {
	name  string
	parse Parser
	cell  int // its index in a record; -1 if the records lack it
	// unlimited may be nil: see Column.NewUnlimited.
	unlimited     Parser
	mayBeUnfitKey bool
}

// MayBeUnfitKey reports whether a key can have unfit values of a type, which a read of a range of keys must then look for.
// Integers and texts are always stored: see Column.NewUnlimited.
func MayBeUnfitKey(t sqltype.Type) bool { return !t.IsInt() && !t.Is(sqltype.Text) }

// onUnfit says what becomes of a value that its column's Parser refuses. An old row always takes keepUnfit, because it
// may have been stored under another policy.
type onUnfit bool

const (
	rejectUnfit onUnfit = false
	keepUnfit   onUnfit = true
)

// decodeStep labels the task's bad records.
const decodeStep = "decode"

func newTask(table *Table) *task {
	t := &task{table: table, unchanged: make([]bool, len(table.Values))}
	fields := func(columns []Column) (all []field) {
		for _, c := range columns {
			f := field{name: c.Name, parse: c.NewParser(&t.mem), mayBeUnfitKey: MayBeUnfitKey(c.Type.Type)}
			if c.NewUnlimited != nil {
				f.unlimited = c.NewUnlimited(&t.mem)
			}
			all = append(all, f)
		}
		return all
	}
	t.keys, t.values = fields(table.Key), fields(table.Values)
	return t
}

// Begin implements plan.Task.
func (t *task) Begin(tc *plan.TaskContext) error {
	t.tc = tc
	t.truncated = 0
	t.load = nil
	t.sent = 0
	t.moves.reset(tc.Space)
	t.pieces.Clear()
	t.onUnfit = onUnfit(t.table.KeepsUnfit && tc.Policy(plan.RejectBad, decodeStep) == plan.Stop)
	return nil
}

// Process implements plan.Task. The records of a chunk without fields are those of a test, in JSON.
func (t *task) Process(c *batch.Chunk) error {
	inJSON := c.Fields == nil
	if inJSON {
		t.beginChunk(t.table.columns())
	} else {
		t.beginChunk(c.Fields)
	}
	for i := range c.Records {
		if err := t.process(&c.Records[i], inJSON); err != nil {
			return err
		}
	}
	return nil
}

func (t *task) beginChunk(columns []string) {
	t.setColumns(columns)
	if slices.ContainsFunc(t.values, func(f field) bool { return f.cell < 0 }) {
		// A fill reruns records from a time when the table had fewer columns, so the others need a load.
		t.load = enc.AppendList(nil, t.columns, enc.AppendString)
	}
}

func (t *task) process(r *batch.Record, inJSON bool) (err error) {
	t.mem.Reset()
	t.turn = uint64(r.Offset) + 1
	if inJSON {
		err = t.change.DecodeJSON(r.Value, t.columns)
	} else {
		err = t.change.Decode(r.Value, len(t.columns))
	}
	if err != nil {
		return t.reject(r, bytes.Clone(r.Value), "", err)
	}
	return t.take(r)
}

func (t *task) setColumns(columns []string) {
	if t.columns != nil && slices.Equal(t.columns, columns) {
		return
	}
	t.columns = slices.Clone(columns)
	for _, fields := range [...][]field{t.keys, t.values} {
		for i := range fields {
			fields[i].cell = slices.Index(columns, fields[i].name)
		}
	}
}

// badValue is why a record is bad. Any other error fails the batch.
type badValue struct{ error }

// take sends the current change, which is that of r.
func (t *task) take(r *batch.Record) (err error) {
	switch op := t.change.Op; {
	case op == rowchange.Load || op == rowchange.Truncate:
		t.truncated = t.turn
		t.moves.origins = nil
		if op == rowchange.Load {
			t.load = enc.AppendList(nil, t.columns, enc.AppendString)
		}
		return nil
	case op == rowchange.Suspend || op == rowchange.Resume:
		t.load = append(enc.AppendList(nil, t.columns, enc.AppendString), t.change.Body...)
		return nil
	case op == rowchange.Remove:
		err = t.removeStored(t.change.Body)
	case len(t.keys) == 0:
		err = t.sendCounts()
	default:
		err = t.sendKeyed()
	}
	if bad, is := errors.AsType[badValue](err); is {
		return t.reject(r, t.change.AppendJSON(nil, t.columns), t.rowName(), bad.error)
	}
	t.sent++
	return err
}

// longestShown is how many characters of a value a message shows.
const longestShown = 100

// rowName names the new row of the current change by its key, or by its values if the table has no key. It uses the
// database's text, because the bad value may be among them.
func (t *task) rowName() string {
	prefix, fields := "key ", t.keys
	if len(fields) == 0 {
		prefix, fields = "row of ", t.values
	}
	var texts []string
	for _, f := range fields {
		text := "null"
		if cells := t.change.New; f.cell >= 0 && f.cell < len(cells) && cells[f.cell].Text != nil {
			text = fmt.Sprintf("%.*s", longestShown, cells[f.cell].Text)
		}
		texts = append(texts, text)
	}
	return prefix + strings.Join(texts, ", ")
}

// reject applies the source's policy to a bad record. shown is the record for people, and name is that of its row, if
// it is known.
func (t *task) reject(r *batch.Record, shown []byte, name string, cause error) error {
	if t.tc.Policy(plan.RejectBad, decodeStep) == plan.Stop {
		if name != "" {
			cause = fmt.Errorf("%s: %w", name, cause)
		}
		advice := phrase.Of("%s, or %s", remedy.Unfit, remedy.SkipBad)
		return phrase.NewError(batch.Permanent, batch.CodeBadRecord, decodeStep, cause, advice).At(t.tc.Partition, r.Offset)
	}
	t.tc.Rejected = append(t.tc.Rejected, plan.NameRow(name, plan.Rejected{
		Kind: plan.RejectBad, Offset: r.Offset, Step: decodeStep, Cause: cause.Error(), Value: shown,
	}))
	return t.tc.CheckRejected()
}

// sendCounts sends a change of a table without a key.
func (t *task) sendCounts() error {
	if len(t.change.Old) > 0 {
		if err := t.sendCount(t.change.Old, -1, keepUnfit); err != nil {
			return err
		}
	}
	if t.change.Op == rowchange.Delete {
		return nil
	}
	return t.sendCount(t.change.New, 1, t.onUnfit)
}

func (t *task) sendCount(cells []rowchange.Cell, added int64, unfit onUnfit) (err error) {
	t.body, err = t.appendRow(t.body[:0], cells, rejectUnfit)
	isUnfit := err != nil
	if isUnfit {
		t.body, err = t.appendRow(t.body[:0], cells, unfit)
	}
	if err != nil {
		return err
	}
	t.key = cdc.AppendRowID(t.key[:0], t.body)
	t.row = count{truncated: t.truncated, turn: t.turn, added: added, unfit: isUnfit, row: t.body}.append(t.row[:0])
	return tooLarge(t.tc.Out[t.table.Slot-1].Add(t.key, t.row))
}

// sendKeyed sends a change of a table with a key. If the new row is bad, the old one is removed all the same.
func (t *task) sendKeyed() error {
	t.oldKey = t.oldKey[:0]
	if len(t.change.Old) > 0 {
		if key, err := t.appendKey(t.oldKey, t.change.Old, keepUnfit); err == nil { // otherwise the row was never added
			t.oldKey = key
		}
	}
	if t.change.Op == rowchange.Delete {
		return t.remove(t.oldKey)
	}
	var err error
	if t.key, err = t.appendKey(t.key[:0], t.change.New, t.onUnfit); err != nil {
		return cmp.Or(t.remove(t.oldKey), t.removeUnfitKey(), err)
	}
	if bytes.Equal(t.key, t.oldKey) {
		t.oldKey = t.oldKey[:0]
	}
	if slices.ContainsFunc(t.change.New, func(c rowchange.Cell) bool { return c.Unchanged }) {
		err = t.patch()
	} else {
		err = t.set()
	}
	if _, bad := errors.AsType[badValue](err); bad {
		if err := t.remove(t.key); err != nil {
			return err
		}
	}
	return cmp.Or(t.remove(t.oldKey), err)
}

// remove removes the row of a key, unless that is empty.
func (t *task) remove(key []byte) error {
	if len(key) == 0 {
		return nil
	}
	t.moves.forget(key)
	return t.send(t.tc.Out[t.table.Slot], key, delta{kind: kindRemove, turn: t.turn})
}

// removeStored removes a row by its stored key, or one copy of a row by its hash.
func (t *task) removeStored(id []byte) error {
	if len(t.keys) > 0 {
		return t.remove(id)
	}
	t.row = count{truncated: t.truncated, turn: t.turn, added: -1}.append(t.row[:0])
	return tooLarge(t.tc.Out[t.table.Slot-1].Add(id, t.row))
}

// removeUnfitKey removes the row that another policy has stored under the new key, which is rejected now.
func (t *task) removeUnfitKey() error {
	if key, err := t.appendKey(t.key[:0], t.change.New, keepUnfit); err == nil {
		return t.remove(key)
	}
	return nil
}

func (t *task) set() (err error) {
	if t.body, err = t.appendRow(t.body[:0], t.change.New, t.onUnfit); err != nil {
		return err
	}
	if t.table.Check != nil {
		if err := t.table.Check(t.key, t.body); err != nil {
			return badValue{err}
		}
	}
	t.moves.forget(t.key)
	return t.send(t.tc.Out[t.table.Slot], t.key, delta{kindSet, t.turn, t.body})
}

// patch sends a new row that lacks some values.
func (t *task) patch() (err error) {
	moved := len(t.oldKey) > 0
	t.body = t.body[:0]
	for i := range t.values {
		f := &t.values[i]
		t.unchanged[i] = f.cell >= 0 && t.change.New[f.cell].Unchanged
		switch {
		case t.unchanged[i] && moved:
			t.body = append(t.body, modeAwaited)
		case t.unchanged[i]:
			t.body = append(t.body, modeKept)
		default:
			if t.row, err = f.appendValue(t.row[:0], t.change.New, t.onUnfit); err != nil {
				return err
			}
			t.body = enc.AppendBytes(append(t.body, modeGiven), t.row)
			t.moves.given(t.key, i)
		}
	}
	err = t.send(t.tc.Out[t.table.Slot], t.key, delta{kindPatch, t.turn, t.body})
	if err != nil || !moved {
		return err
	}
	return t.requestUnchanged()
}

// requestUnchanged asks the fetch for the values that the current row takes along to its new key.
func (t *task) requestUnchanged() error {
	origins, err := t.moves.move(t.oldKey, t.key, t.turn, t.unchanged)
	for column, from := range origins {
		if err == nil && t.unchanged[column] {
			t.body = enc.AppendUvarint(enc.AppendBytes(enc.AppendUvarint(t.body[:0], uint64(column)), t.key), t.turn)
			err = t.send(t.tc.Out[t.table.Slot-1], []byte(from.key), delta{kindRequest, from.turn, t.body})
		}
	}
	return err
}

func (t *task) appendKey(dst []byte, cells []rowchange.Cell, unfit onUnfit) ([]byte, error) {
	for i := range t.keys {
		f := &t.keys[i]
		v, err := f.value(cells, unfit)
		switch kind := v.Kind(); {
		case err != nil && unfit == keepUnfit && f.mayBeUnfitKey:
			dst = value.AppendKeyUnfit(dst, cells[f.cell].Text)
		case err != nil:
			return dst, err
		case v.IsNull():
			return dst, badValue{fmt.Errorf("the key %s is null", f.name)}
		case kind == value.List || kind == value.Object:
			dst = value.AppendUntypedKey(dst, v)
		default:
			dst = value.AppendKey(dst, v)
		}
	}
	return dst, nil
}

func (t *task) appendRow(dst []byte, cells []rowchange.Cell, unfit onUnfit) (_ []byte, err error) {
	for i := 0; i < len(t.values) && err == nil; i++ {
		dst, err = t.values[i].appendValue(dst, cells, unfit)
	}
	return dst, err
}

func (f *field) appendValue(dst []byte, cells []rowchange.Cell, unfit onUnfit) ([]byte, error) {
	v, err := f.value(cells, unfit)
	if err != nil && unfit == keepUnfit {
		return value.AppendBinaryUnfit(dst, cells[f.cell].Text), nil
	}
	if err != nil {
		return dst, err
	}
	return value.AppendBinary(dst, v), nil
}

func (f *field) value(cells []rowchange.Cell, unfit onUnfit) (value.Value, error) {
	if f.cell < 0 || cells[f.cell].Text == nil {
		return value.NullValue(), nil
	}
	v, err := f.parse(cells[f.cell].Text)
	if err != nil && unfit == keepUnfit && f.unlimited != nil {
		v, err = f.unlimited(cells[f.cell].Text)
	}
	if err != nil {
		return v, badValue{fmt.Errorf("column %s: %w", f.name, err)}
	}
	return v, nil
}

// End implements plan.Task. It sends the last truncate and the row of the load state to every shard.
func (t *task) End() error {
	tc := t.tc
	t.tc, t.moves = nil, moves{}
	t.pieces.Clear()
	tc.Rows.Emitted += t.sent
	tc.Rows.Add(plan.SentRows{To: t.table.Slot, Rows: t.sent})
	if t.truncated == 0 && t.load == nil {
		return nil
	}
	out, truncate := tc.Out[t.table.Slot], t.encode(delta{kindTruncate, t.truncated, t.load})
	for shard := range out.Shards() {
		if err := out.AddAt(shard, nil, truncate); err != nil {
			return tooLarge(err)
		}
	}
	return nil
}
