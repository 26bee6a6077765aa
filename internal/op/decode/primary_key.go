package decode

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// PrimaryKey reads the primary key of a table in SQL from the keys of records. A tombstone needs that if the columns
// are fields of the value, which it lacks.
//
// It reads the keys that a sink writes: the text of a single column, or a JSON object with a member for each column.
// If the table declares a format for its keys, it reads that instead.
type PrimaryKey struct {
	columns []catalog.Target // the columns of the table's primary key
	found   []catalog.Target // a one-row buffer for each of columns
	conform Conformer        // converts the values in found

	members Key // reads an object or a record with a field for each column
	// One of these reads a key that is just a value, unless there are several columns.
	single Key
	text   *sqlReader

	own, other []byte // for Matches
}

// singleField is the name that a decoder gives to a key which is a single value.
const singleField = "value"

var (
	errNullKey   = errors.New("it is null")
	errTaggedKey = errors.New("it begins with a schema ID")
)

// primaryKeyRemedy is the advice for records whose keys do not hold the primary key.
const primaryKeyRemedy = "make the PRIMARY KEY what the records are keyed by, such as the column _key text, " +
	"or name the format of the keys in the option decode_key, such as 'kafka' for Java's LongSerializer"

// NewPrimaryKey returns the reader of some columns of a format's values. It may allocate values in mem.
func NewPrimaryKey(f *catalog.Format, columns []catalog.Target, mem *vec.Arena) *PrimaryKey {
	k := &PrimaryKey{columns: columns, found: slices.Clone(columns)}
	for n := range k.found {
		k.found[n].Column = new(vec.Column)
	}
	k.conform = NewConformer(k.found)
	keys := catalog.Format{Encoding: catalog.JSON}
	if f.Key != nil {
		keys = *f.Key
	}
	keys.Times = f.Times
	if len(columns) == 1 && f.Key != nil {
		whole := k.found[0]
		whole.Name = singleField
		k.single = newKey(&keys, []catalog.Target{whole}, mem)
	}
	k.members = newKey(&keys, k.found, mem)
	if len(columns) == 1 && f.Key == nil {
		k.text = newSQLReader(k.found[0], mem)
	}
	return k
}

// newKey returns the zero Key if the format lacks one of the fields.
func newKey(f *catalog.Format, fields []catalog.Target, mem *vec.Arena) Key {
	if slices.ContainsFunc(fields, func(t catalog.Target) bool { return !f.MayHave(t.Name) }) {
		return Key{}
	}
	return Key{Decoder: New(f, fields, mem, nil), Fields: fields}
}

// SetLookups implements schemaid.Decoder.
func (k *PrimaryKey) SetLookups(l *schemaid.Lookups) {
	schemaid.Announce(k.members.Decoder, l)
	schemaid.Announce(k.single.Decoder, l)
}

// Decode fills row i of the table's columns from the key of a tombstone.
func (k *PrimaryKey) Decode(rec *batch.Record, i int) error {
	if err := k.read(rec); err != nil {
		return batch.WithRemedy(fmt.Errorf("the key of a tombstone is not a valid primary key: %w", err), primaryKeyRemedy)
	}
	for n, c := range k.columns {
		if err := c.Column.SetValue(i, k.found[n].Column.Value(0)); err != nil {
			return err
		}
	}
	return nil
}

// Matches reports whether a tombstone with the key of a record would delete row i, which holds that record's value.
// An error is not the record's fault.
func (k *PrimaryKey) Matches(rec *batch.Record, i int) (bool, error) {
	if err := k.read(rec); err != nil {
		return false, outsideFault(err)
	}
	k.own = k.own[:0]
	k.other = k.other[:0]
	for n, c := range k.columns {
		k.own = value.AppendKey(k.own, c.Column.Value(i))
		k.other = value.AppendKey(k.other, k.found[n].Column.Value(0))
	}
	return bytes.Equal(k.own, k.other), nil
}

// outsideFault returns err if it is not caused by a record, as when the schema registry is down, and otherwise nil.
func outsideFault(err error) error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		return e
	}
	return nil
}

// read fills k.found.
func (k *PrimaryKey) read(rec *batch.Record) error {
	if rec.Key == nil {
		return errNullKey
	}
	var err error
	switch {
	case k.text != nil:
		err = k.readUndeclared(rec)
	case k.members.Decoder == nil:
		err = k.readFields(&k.single, rec)
	default:
		err = k.readFields(&k.members, rec)
		if err != nil && outsideFault(err) == nil {
			if second := k.readFields(&k.single, rec); second == nil || outsideFault(second) != nil {
				err = second
			}
		}
	}
	if err != nil {
		return err
	}
	return k.conform.Row(0)
}

// readUndeclared reads a key of one column whose format is not declared. It is the text of the value if it can be, even
// if it looks like an object, because a sink writes any text as it is.
func (k *PrimaryKey) readUndeclared(rec *batch.Record) error {
	column := k.found[0]
	err := errTaggedKey
	if _, tagged := schemaid.Trim(rec.Key); !tagged {
		column.Column.Reset(column.Type, 1)
		err = k.text.setText(column.Column, 0, rec.Key)
	}
	if err != nil && k.readFields(&k.members, rec) == nil {
		return nil
	}
	return err
}

// readFields fails unless a decoder finds a value for each column.
func (k *PrimaryKey) readFields(key *Key, rec *batch.Record) error {
	if key.Decoder == nil {
		return errors.New("its schema lacks a column")
	}
	for _, f := range k.found {
		f.Column.Reset(f.Type, 1)
	}
	if err := key.Decode(rec, 0); err != nil {
		return err
	}
	for _, f := range k.found {
		if f.Column.IsNull(0) {
			return fmt.Errorf("it lacks the column %s", f.Name)
		}
	}
	return nil
}
