package replica

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/rowchange"
	"github.com/tridentd/tridentd/internal/op/cdc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// comparison implements plan.Comparison. It sorts the database's records by shard and stored key, and merges them with
// the stored rows.
type comparison struct {
	codec  *task // only converts records
	space  *spill.Space
	shards int
	sorter *spill.Sorter

	yield func(plan.RowDifference) error
	equal int64
}

// The tags of the sorted entries. The value of an added one is a record that sets the row.
const (
	tagAdded = iota
	tagRemoved
)

func (t *Table) newComparison(space *spill.Space, shards int) plan.Comparison {
	c := &comparison{codec: newTask(t), space: space, shards: shards, sorter: space.NewSorter()}
	c.codec.setColumns(t.columns())
	return c
}

func (c *comparison) keyless() bool { return len(c.codec.keys) == 0 }

func (c *comparison) decode(record []byte) error {
	c.codec.mem.Reset()
	return c.codec.change.Decode(record, len(c.codec.columns))
}

// Add implements plan.Comparison.
func (c *comparison) Add(record []byte) error {
	if err := c.decode(record); err != nil {
		return err
	}
	change := &c.codec.change
	if change.Op == rowchange.Load || change.Op == rowchange.Truncate {
		c.sorter = c.space.NewSorter()
	}
	if len(change.Old) > 0 {
		c.sort(change.Old, spill.Entry{Tag: tagRemoved})
	}
	if change.Op == rowchange.Replace {
		record = (&rowchange.Change{Op: rowchange.Set, New: change.New}).Append(nil)
	}
	if len(change.New) > 0 {
		c.sort(change.New, spill.Entry{Tag: tagAdded, Value: record})
	}
	return c.space.Err()
}

// sort adds an entry under the key of a row, or under its hash if the table has no key.
func (c *comparison) sort(row []rowchange.Cell, e spill.Entry) {
	t := c.codec
	if c.keyless() {
		t.body, _ = t.appendRow(t.body[:0], row, keepUnfit) // it refuses no value
		t.key = cdc.AppendRowID(t.key[:0], t.body)
		e.Key = t.key
		c.sorter.Add(0, e)
		return
	}
	var err error
	if t.key, err = t.appendKey(t.key[:0], row, keepUnfit); err != nil {
		// The store cannot have the row. No stored key begins with null, so it is reported as missing.
		t.key = value.AppendKeyNull(t.key[:0])
		for _, f := range t.keys {
			t.key = value.AppendKeyBytes(t.key, row[f.cell].Text)
		}
	}
	e.Key = t.key
	c.sorter.Add(state.ShardOf(e.Key, c.shards), e)
}

// numberCopies sorts the rows of a table without a key again, under the keys that their copies have in the store.
func (c *comparison) numberCopies(byHash []*spill.Run) []*spill.Run {
	numbered := c.space.NewSorter()
	cursor := c.space.Sorted(byHash, 0)
	var key []byte
	for more := cursor.Next(); more; {
		id := cursor.Key
		var copies int64
		var record []byte
		for ; more && bytes.Equal(cursor.Key, id); more = cursor.Next() {
			if cursor.Tag == tagRemoved {
				copies--
				continue
			}
			copies++
			record = cursor.Value
		}
		for n := range copies {
			key = value.AppendKeyInt(append(key[:0], id...), n+1)
			numbered.Add(state.ShardOf(key, c.shards), spill.Entry{Tag: tagAdded, Key: key, Value: record})
		}
	}
	return numbered.Runs() // the space has any error
}

// Compare implements plan.Comparison.
func (c *comparison) Compare(stored plan.ShardScanner, yield func(plan.RowDifference) error) (equal int64, _ error) {
	c.yield = yield
	runs := c.sorter.Runs()
	if c.keyless() {
		runs = c.numberCopies(runs)
	}
	for shard := range c.shards {
		if err := c.compareShard(shard, stored, c.space.Sorted(runs, shard)); err != nil {
			return 0, err
		}
	}
	return c.equal, c.space.Err()
}

func (c *comparison) compareShard(shard int, stored plan.ShardScanner, cursor *spill.Cursor) error {
	rows := &latestRows{cursor: cursor, more: cursor.Next(), columns: len(c.codec.columns)}
	// missingBefore reports the database's rows before a key, or all that are left if it is nil.
	missingBefore := func(key []byte) error {
		for rows.more && (key == nil || bytes.Compare(cursor.Key, key) < 0) {
			if record := rows.take(cursor.Key); record != nil {
				if err := c.missing(record); err != nil {
					return err
				}
			}
		}
		return cursor.Err()
	}
	err := stored(shard, func(key, row []byte) error {
		if err := missingBefore(key); err != nil {
			return err
		}
		if record := rows.take(key); record != nil {
			return c.compareRow(row, record)
		}
		return c.extra(key, row)
	})
	if err != nil {
		return err
	}
	return missingBefore(nil)
}

// latestRows reads sorted entries, and combines those of each key.
type latestRows struct {
	cursor  *spill.Cursor
	more    bool // the cursor has an entry
	columns int
}

// take consumes the entries of a key, if they come next. It returns the record of the row that they leave, or nil.
func (r *latestRows) take(key []byte) (record []byte) {
	for ; r.more && bytes.Equal(r.cursor.Key, key); r.more = r.cursor.Next() {
		switch {
		case r.cursor.Tag == tagRemoved:
			record = nil
		case record == nil:
			record = r.cursor.Value
		default:
			record = r.updated(record, r.cursor.Value)
		}
	}
	return record
}

// updated fills the unchanged values of a record in from the previous one.
func (r *latestRows) updated(previous, record []byte) []byte {
	var was, is rowchange.Change
	_ = was.Decode(previous, r.columns) // Add has checked both
	_ = is.Decode(record, r.columns)
	for i, cell := range is.New {
		if cell.Unchanged {
			is.New[i] = was.New[i]
		}
	}
	return is.Append(nil)
}

func (c *comparison) missing(record []byte) error {
	if err := c.decode(record); err != nil {
		return err
	}
	describe := func() (string, string) { return c.codec.rowName(), "" }
	return c.yield(plan.RowDifference{InDatabase: true, Repair: record, Describe: describe})
}

func (c *comparison) extra(key, row []byte) error {
	repair := rowchange.Change{Op: rowchange.Remove, Body: key}
	if c.keyless() {
		_, number, err := value.ViewKey(key)
		if err != nil {
			return err
		}
		repair.Body = key[:len(key)-len(number)]
	}
	describe := func() (string, string) { return c.storedName(key, row), "" }
	return c.yield(plan.RowDifference{InStore: true, Repair: repair.Append(nil), Describe: describe})
}

// storedName is task.rowName for a stored row.
func (c *comparison) storedName(key, row []byte) string {
	if !c.keyless() {
		return "key " + value.KeyText(key)
	}
	values, _ := splitRow(nil, row) // a corrupt row is shown as far as it can be read
	var texts []string
	for _, v := range values {
		texts = append(texts, shown(v))
	}
	return "row of " + strings.Join(texts, ", ")
}

func (c *comparison) compareRow(stored, record []byte) error {
	t := c.codec
	if err := c.decode(record); err != nil {
		return err
	}
	t.body, _ = t.appendRow(t.body[:0], t.change.New, keepUnfit) // it refuses no value
	if bytes.Equal(t.body, stored) {
		c.equal++
		return nil
	}
	var ours, theirs cells
	_ = ours.set(stored, len(t.values)) // a value that cannot be read differs
	_ = theirs.set(t.body, len(t.values))
	var differing []int
	for i, f := range t.values {
		// A large value is unknown if its row has moved to another key since the load.
		if !t.change.New[f.cell].Unchanged && !bytes.Equal(ours.values[i], theirs.values[i]) {
			differing = append(differing, i)
		}
	}
	if differing == nil {
		c.equal++
		return nil
	}
	describe := func() (string, string) {
		var texts []string
		for _, i := range differing {
			texts = append(texts, fmt.Sprintf("%s is %s here and %s in the database",
				t.values[i].name, shown(ours.values[i]), shown(theirs.values[i])))
		}
		return t.rowName(), strings.Join(texts, "; ")
	}
	return c.yield(plan.RowDifference{InStore: true, InDatabase: true, Repair: record, Describe: describe})
}

// shown returns the beginning of an encoded value as text.
func shown(encoded []byte) string {
	v, _, err := value.ViewBinary(encoded)
	switch {
	case err != nil:
		return "unreadable"
	case v.IsNull():
		return "null"
	default:
		return fmt.Sprintf("%.*s", longestShown, value.AppendText(nil, v))
	}
}
