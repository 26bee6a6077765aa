package vecop

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/keytable"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/op/decode"
	"github.com/tridentd/tridentd/internal/plan"
)

// staticTable is the content of a static table. It is immutable.
type staticTable struct {
	columns  []*vec.Column  // as rel.Table.Columns; nil for those that are not needed
	keys     *vec.Column    // one of columns
	index    keytable.Table // rows by encoded key
	keyTypes []string
	// whole has the rows whose untyped key holds a whole float or decimal, by the key that has an int in its place.
	whole map[string]int32
	// conflict is the error for two such keys that are equal, which the initial semantics allow.
	conflict error
}

// buildTable decodes a static table. A bad record stops the pipeline whatever the policy, because skipping it would
// silently change the result of every row that looks it up.
func buildTable(d *rel.Table, format *catalog.Format, parts []plan.StaticPart) (any, error) {
	rows := 0
	for i := range parts {
		rows += len(parts[i].Chunk.Records)
	}
	t := &staticTable{columns: make([]*vec.Column, len(d.Columns))}
	var fields []catalog.Target
	for i, c := range d.Columns {
		if c.Needed() {
			t.columns[i] = new(vec.Column)
			t.columns[i].Reset(c.Type.Type, rows)
			fields = append(fields, catalog.Target{Name: c.Name, Type: c.Type.Type, Column: t.columns[i]})
		}
		if c.ID == d.Key {
			t.keys = t.columns[i]
		}
	}
	decoder := decode.New(format, fields, new(vec.Arena), nil)
	var key []byte
	add := func(rec *batch.Record) error {
		row, keys := t.index.Len(), t.keys
		if err := decoder.Decode(rec, row); err != nil {
			return err
		}
		if keys.IsNull(row) {
			return fmt.Errorf("the key %s is null", d.Columns.Find(d.Key).Name)
		}
		key = appendKey(key[:0], keys, row)
		if int(t.index.Number(key)) != row {
			return fmt.Errorf("the key %s occurs twice", keys.Value(row))
		}
		return nil
	}
	for _, part := range parts {
		if len(part.Chunk.Records) == 0 {
			continue
		}
		if err := decoder.Header(part.Chunk.Fields); err != nil {
			return nil, locate(err, part.Partition)
		}
		for i := range part.Chunk.Records {
			rec := &part.Chunk.Records[i]
			if err := add(rec); err != nil {
				return nil, batch.NewError(batch.Permanent, batch.CodeBadRecord, "static table "+d.Name, err,
					cmp.Or(batch.RemedyOf(err), "fix the table's file")).At(part.Partition, rec.Offset)
			}
		}
	}
	t.keyTypes = keyTypesOf(t.keys, t.index.Len())
	t.indexWholeNumbers(d)
	return t, nil
}

func (t *staticTable) indexWholeNumbers(d *rel.Table) {
	keys := t.keys
	if keys.Type.Kind != vec.Any {
		return
	}
	t.whole = map[string]int32{}
	var key []byte
	for row := range int32(t.index.Len()) {
		v := keys.Any[row]
		key = value.AppendUntypedKey(key[:0], v)
		switch other, found := t.find(key); {
		case !found:
			t.whole[string(key)] = row
		case other != row && t.conflict == nil:
			err := fmt.Errorf("the key %s occurs twice, with and without a fraction", v)
			t.conflict = batch.NewError(batch.Permanent, batch.CodeBadRecord, "static table "+d.Name, err, "fix the table's file")
		}
	}
}

func (t *staticTable) find(key []byte) (row int32, found bool) {
	if row, found = t.index.Find(key); !found {
		row, found = t.whole[string(key)]
	}
	return row, found
}

type tableLookupStep struct {
	site
	lookup *rel.TableLookup
	key    *scalar.Program
	index  int           // of the table in the plan
	from   []int         // for each of lookup.Reads, its column in the table
	into   []*vec.Column // and in the frame

	table   *staticTable
	keys    vec.Column
	encoded []byte
	hits    []int32 // for each row of the frame, the matching row of the table, or -1
	kept    []int32
}

func newTableLookup(at site, d *rel.TableLookup) *tableLookupStep {
	s := &tableLookupStep{site: at, lookup: d, key: at.f.compile(d.Key), index: slices.Index(at.t.tables, d.Table)}
	for _, r := range d.Reads {
		s.from = append(s.from, slices.IndexFunc(d.Table.Columns, func(c rel.SourceColumn) bool { return c.ID == r.From }))
		s.into = append(s.into, at.f.define(r.ID))
	}
	return s
}

func (s *tableLookupStep) begin(tc *plan.TaskContext) {
	table, ok := tc.Statics[s.index].(*staticTable)
	if !ok {
		panic("vecop: the static table " + s.lookup.Table.Name + " was not built")
	}
	s.table = table
	switch {
	case !s.t.mergesNumbers():
		initial := *table
		initial.whole, s.table = nil, &initial
	case table.conflict != nil:
		s.t.unusable = table.conflict
	}
}

func (s *tableLookupStep) run(sel []int32) []int32 {
	sel = s.eval(s.key, sel, &s.keys)
	s.hits = slices.Grow(s.hits[:0], s.f.rows.N)[:s.f.rows.N]
	for i := range s.hits {
		s.hits[i] = -1
	}
	as := s.table.keys.Type
	for _, r := range sel {
		if s.keys.IsNull(int(r)) {
			continue // null equals nothing
		}
		s.encoded = s.t.appendKeyAs(s.encoded[:0], &s.keys, int(r), as)
		if n, ok := s.table.find(s.encoded); ok {
			s.hits[r] = n
		}
	}
	s.checkMiss(sel)
	for i, from := range s.from {
		s.into[i].Gather(s.table.columns[from], s.hits)
	}
	if !s.lookup.Inner {
		return sel
	}
	s.kept = s.kept[:0]
	for _, r := range sel {
		if s.hits[r] >= 0 {
			s.kept = append(s.kept, r)
		}
	}
	s.t.tc.Filtered += int64(len(sel) - len(s.kept))
	return s.kept
}
