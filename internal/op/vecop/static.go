package vecop

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/keytable"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/op/decode"
	"github.com/tridentd/tridentd/internal/op/keytypes"
	"github.com/tridentd/tridentd/internal/plan"
)

// staticTable is the content of a static table. It is immutable.
type staticTable struct {
	Columns  []*vec.Column  // as rel.Table.Columns; nil for those that are not needed
	Widest   []int          // for each of Columns, the size of its largest value
	Keys     *vec.Column    // one of Columns
	index    keytable.Table // rows by encoded key
	KeyTypes []string       // the types of the keys, as keyTypeOf names them
	// whole has the rows whose untyped key holds a whole float or decimal, by the key that has an int in its place.
	whole map[string]int32
	// Conflict is the error for two such keys that are equal. It stops the batches that look the table up.
	Conflict error
}

// buildStaticTable decodes a static table. A bad record stops the pipeline whatever the policy, because skipping it
// would silently change the result of every row that looks it up.
func buildStaticTable(d *rel.Table, format *catalog.Format, parts []plan.StaticPart) (any, error) {
	rows := 0
	for i := range parts {
		rows += len(parts[i].Chunk.Records)
	}
	t := &staticTable{Columns: make([]*vec.Column, len(d.Columns))}
	var fields []catalog.Target
	for i, c := range d.Columns {
		if c.Needed() {
			t.Columns[i] = new(vec.Column)
			t.Columns[i].Reset(c.Type.Type, rows)
			fields = append(fields, catalog.Target{Name: c.Name, Type: c.Type.Type, Column: t.Columns[i]})
		}
		if c.ID == d.Key {
			t.Keys = t.Columns[i]
		}
	}
	mem := new(vec.Arena)
	decoder := decode.New(format, fields, mem, nil)
	var fromPath decode.PartitionColumns
	var key []byte
	add := func(rec *batch.Record) error {
		row, keys := t.index.Len(), t.Keys
		if err := decoder.Decode(rec, row); err != nil {
			return err
		}
		if err := fromPath.Fill(row); err != nil {
			return err
		}
		if keys.IsNull(row) {
			return fmt.Errorf("the key %s is null", d.Columns.Find(d.Key).Name)
		}
		key = vec.AppendKey(key[:0], keys, row)
		if int(t.index.Number(key)) != row {
			return fmt.Errorf("the key %s occurs twice", keys.Value(row))
		}
		return nil
	}
	for _, part := range parts {
		if len(part.Chunk.Records) == 0 {
			continue
		}
		fromPath = decode.NewPartitionColumns(decoder, fields, mem, plan.PartitionColumnsOf(&part))
		if err := decoder.Header(part.Chunk.Fields); err != nil {
			if e, ok := errors.AsType[*batch.Error](err); ok {
				err = e.At(part.Partition, batch.NoOffset)
			}
			return nil, err
		}
		for i := range part.Chunk.Records {
			rec := &part.Chunk.Records[i]
			if err := add(rec); err != nil {
				return nil, batch.NewError(batch.Permanent, batch.CodeBadRecord, "static table "+d.Name, err,
					cmp.Or(batch.RemedyOf(err), "fix the table's file")).At(part.Partition, rec.Offset)
			}
		}
	}
	t.KeyTypes = keyTypesOf(t.Keys, t.index.Len())
	t.indexWholeNumbers(d)
	for _, c := range t.Columns {
		t.Widest = append(t.Widest, widest(c, t.index.Len()))
	}
	return t, nil
}

func widest(c *vec.Column, rows int) (size int) {
	for row := 0; c != nil && row < rows; row++ {
		n, _ := value.Measure(c.Value(row), maxBlockMemory)
		size = max(size, n)
	}
	return size
}

func (t *staticTable) indexWholeNumbers(d *rel.Table) {
	keys := t.Keys
	if keys.Type.Kind != vec.Any {
		return
	}
	t.whole = map[string]int32{}
	var key []byte
	for row := range int32(t.index.Len()) {
		v := keys.Any[row]
		key = value.AppendUntypedKey(key[:0], v)
		switch other, found := t.Find(key); {
		case !found:
			t.whole[string(key)] = row
		case other != row && t.Conflict == nil:
			err := fmt.Errorf("the key %s occurs twice, with and without a fraction", v)
			t.Conflict = batch.NewError(batch.Permanent, batch.CodeBadRecord, "static table "+d.Name, err, "fix the table's file")
		}
	}
}

// Find returns the row with an encoded key.
func (t *staticTable) Find(key []byte) (row int32, found bool) {
	row, found = t.index.Find(key)
	if !found {
		row, found = t.whole[string(key)]
	}
	return row, found
}

// keyTypeOf names the types of key that can be equal to v.
func keyTypeOf(v value.Value) string {
	switch v.Kind() {
	case value.Int, value.Float, value.Decimal:
		return "number"
	default:
		return v.Kind().String()
	}
}

// keyTypesOf lists the types in a column of keys.
func keyTypesOf(keys *vec.Column, rows int) (all []string) {
	for i := range rows {
		if t := keyTypeOf(keys.Value(i)); !slices.Contains(all, t) {
			all = append(all, t)
		}
	}
	return all
}

// keyTypeWarning is the warning for a key that finds no row because the keys of a table have another type.
func keyTypeWarning(table string, key value.Value, stored string) plan.Warning {
	return plan.Warning{
		Subject: "lookup in " + table,
		Text:    fmt.Sprintf("the key %.80s is a %s and finds no row, because the table's keys are %ss", key, keyTypeOf(key), stored),
		Remedy:  keytypes.Remedy,
	}
}
