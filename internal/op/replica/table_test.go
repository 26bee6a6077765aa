package replica

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/rowchange"
	"github.com/tridentd/tridentd/internal/plan"
)

// testTable returns a table of the columns id, a and b, whose dates are written as integers. Other texts are unfit.
func testTable(keyed bool) *Table {
	parse := func(text []byte) (value.Value, error) {
		n, err := strconv.ParseInt(string(text), 10, 64)
		return value.IntOf(n), err
	}
	table := &Table{Name: "t", Slot: 1, KeepsUnfit: true}
	for _, name := range []string{"id", "a", "b"} {
		c := Column{Name: name, NewParser: func(*vec.Arena) Parser { return parse }}
		c.Type.Type = sqltype.Date
		table.Values = append(table.Values, c)
	}
	if keyed {
		table.Key, table.Values = table.Values[:1], table.Values[1:]
	}
	return table
}

// cellsOf reads a row such as "1 null =", where = is an unchanged value.
func cellsOf(row string) (cells []rowchange.Cell) {
	for text := range strings.FieldsSeq(row) {
		cell := rowchange.Cell{Unchanged: text == "="}
		if text != "null" && text != "=" {
			cell.Text = []byte(text)
		}
		cells = append(cells, cell)
	}
	return cells
}

func set(row string) rowchange.Change { return rowchange.Change{Op: rowchange.Set, New: cellsOf(row)} }

func remove(row string) rowchange.Change {
	return rowchange.Change{Op: rowchange.Delete, Old: cellsOf(row)}
}

// database is a list of rows that changes randomly.
type database struct {
	*rand.Rand
	keyed bool
	rows  []string
}

func (d *database) pick(texts ...string) string { return texts[d.IntN(len(texts))] }

func (d *database) change() rowchange.Change {
	if d.IntN(30) == 0 {
		d.rows = nil
		return rowchange.Change{Op: rowchange.Truncate}
	}
	old := ""
	if i := d.IntN(6); i < len(d.rows) {
		old = d.rows[i]
		d.rows = slices.Delete(d.rows, i, i+1)
		if d.IntN(5) == 0 {
			return remove(old)
		}
	}
	row := []string{"1", d.pick("1", "null", "x"), d.pick("2", "y")}
	for d.keyed && slices.ContainsFunc(d.rows, func(other string) bool { return strings.HasPrefix(other, row[0]) }) {
		row[0] = d.pick("2", "3", "4", "5", "x", "y")
	}
	sent := slices.Clone(row)
	for i, was := range strings.Fields(old) {
		if d.keyed && i > 0 && d.IntN(2) == 0 {
			row[i], sent[i] = was, "="
		}
	}
	d.rows = append(d.rows, strings.Join(row, " "))
	c := set(strings.Join(sent, " "))
	if old != "" {
		c.Op, c.Old = rowchange.Replace, cellsOf(old)
	}
	return c
}

// without returns the difference of two multisets.
func without(rows, others []string) []string {
	rows = slices.Clone(rows)
	for _, other := range others {
		if i := slices.Index(rows, other); i >= 0 {
			rows = slices.Delete(rows, i, i+1)
		}
	}
	return rows
}

// The changes include moves with unchanged values, duplicates, unfit keys and values, truncates and resyncs.
func TestTableFollowsAndEmitsOnlyDifferences(t *testing.T) {
	for name, keyed := range map[string]bool{"key": true, "no key": false} {
		t.Run(name, func(t *testing.T) {
			s, db := newStore(t, testTable(keyed)), database{Rand: rand.New(rand.NewPCG(1, 2)), keyed: keyed}
			for range 2000 {
				before := slices.Clone(db.rows)
				var changes []rowchange.Change
				for range db.IntN(12) {
					changes = append(changes, db.change())
				}
				if missed := db.IntN(10) == 0; missed {
					changes = []rowchange.Change{{Op: rowchange.Load}}
					for _, row := range db.rows {
						changes = append(changes, set(row))
					}
				}
				s.check(s.apply(changes...))
				s.has(db.rows...)
				s.equal("retracted", s.retracted, without(before, db.rows))
				s.equal("emitted", s.emitted, without(db.rows, before))
			}
		})
	}
}

func TestUnfitRowsLeaveUnderAnotherPolicy(t *testing.T) {
	for _, keyed := range []bool{true, false} {
		s := newStore(t, testTable(keyed))
		s.check(s.apply(set("1 x 1"), set("y 2 2")))
		s.has("1 x 1", "y 2 2")
		s.policy = plan.Skip
		s.check(s.apply(remove("1 x 1"), remove("y 2 2"), set("3 z 3"), remove("3 z 3")))
		s.has()
		if len(s.tc.Rejected) != 1 || len(s.tc.Warnings) > 0 {
			t.Errorf("rejected %v, with the warnings %v", s.tc.Rejected, s.tc.Warnings)
		}
	}
}

func TestSkippedUpdateLeavesNoStaleRow(t *testing.T) {
	s := newStore(t, testTable(true))
	s.check(s.apply(set("1 1 1"), set("y 2 2")))
	s.policy = plan.Skip
	s.check(s.apply(set("1 x 1"), set("y 3 3")))
	s.has()
	s.check(s.apply(set("1 2 =")))
	s.has()
	if len(s.tc.Rejected) != 1 || !strings.Contains(s.tc.Rejected[0].Cause, "column b") {
		t.Errorf("an update of the skipped row: rejected %v", s.tc.Rejected)
	}
}

func TestRowsThatStopTheRun(t *testing.T) {
	strict, narrowKey := testTable(true), testTable(true)
	strict.KeepsUnfit = false
	narrowKey.Key[0].Type.Type = sqltype.Int4
	for row, table := range map[string]*Table{"1 x 1": strict, "x 1 1": narrowKey, "null 1 1": testTable(true)} {
		if err := newStore(t, table).apply(set(row)); batch.CodeOf(err) != batch.CodeBadRecord {
			t.Errorf("%s: %v", row, err)
		}
	}
}

func TestRemovingAnUnknownRowOfATableWithoutAKeyIsABadRecord(t *testing.T) {
	s := newStore(t, testTable(false))
	s.check(s.apply(set("1 1 1")))
	if err := s.apply(remove("1 2 2")); batch.CodeOf(err) != batch.CodeBadRecord {
		t.Errorf("the error is %v", err)
	}
	s.has("1 1 1")

	s.policy = plan.Skip
	s.check(s.apply(remove("1 2 2"), set("3 3 3")))
	s.has("1 1 1", "3 3 3")
	if len(s.tc.Rejected) != 1 {
		t.Errorf("rejected %v", s.tc.Rejected)
	}
}

func TestOnlyALoadRecordsTheColumns(t *testing.T) {
	s := newStore(t, testTable(true))
	lacks := func(want ...string) {
		t.Helper()
		get := func(ctx context.Context, _ string, key []byte) ([]byte, bool, error) { return s.load.Get(ctx, key) }
		columns, _, err := Unloaded(t.Context(), get, s.source.Received)
		s.check(err)
		s.equal("unloaded", columns, want)
	}
	s.check(s.apply(rowchange.Change{Op: rowchange.Truncate}, set("1 1 1")))
	lacks("id", "a", "b")
	s.check(s.apply(rowchange.Change{Op: rowchange.Load}))
	lacks()
	s.source.Received.Table.Columns = []string{"id", "b", "c"}
	lacks("c")
}

// A fill can rerun the records of a time when a column had been removed without a load.
func TestRecordsWithoutAColumnLeaveItUnloaded(t *testing.T) {
	s := newStore(t, testTable(true))
	s.check(s.apply(rowchange.Change{Op: rowchange.Load}, set("1 2 3")))
	whole := *s.source.Received
	s.source.Received.Table.Columns = []string{"id", "a"}
	s.check(s.apply(set("2 2")))
	get := func(ctx context.Context, _ string, key []byte) ([]byte, bool, error) { return s.load.Get(ctx, key) }
	unloaded, _, err := Unloaded(t.Context(), get, &whole)
	if err != nil || !slices.Equal(unloaded, []string{"b"}) {
		t.Errorf("the unloaded columns are %q: %v", unloaded, err)
	}
}
