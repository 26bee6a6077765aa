package schemadecode

import (
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/jsonvalue"
	"github.com/tridentd/tridentd/internal/format/pgtext"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
)

// targetsOf returns the targets of fields in the records of one schema.
func targetsOf(fields []catalog.Target, meaning func(path string) schemacodec.Meaning) (all []schemacodec.Target) {
	for _, f := range fields {
		t := schemacodec.Target{Name: f.Name, Col: f.Column}
		if f.SQL != nil {
			t.Convert = sqlConverter(f, meaning(f.Name))
		}
		all = append(all, t)
	}
	return all
}

// sqlConverter adds what only the schema knows to the values of a column that has a SQL type.
func sqlConverter(f catalog.Target, m schemacodec.Meaning) schemacodec.Convert {
	switch t := f.SQL.Type; {
	case t.Elem().IsDocument() && !m.Dynamic:
		return func(c *vec.Column, i int, v value.Value) error { return f.Set(c, i, jsonvalue.MarkText(v, t.Array)) }
	case (t.Kind == sqlfunc.Interval.Kind || t.Kind == sqlfunc.Time.Kind) && m.Unit != 0:
		return func(c *vec.Column, i int, v value.Value) error {
			v, err := spellDurations(v, m.Unit)
			if err != nil {
				return err
			}
			return f.Set(c, i, v)
		}
	}
	return f.Set
}

// spellDurations replaces an integer, or those in a list, with the text of an interval.
func spellDurations(v value.Value, unit time.Duration) (_ value.Value, err error) {
	switch v.Kind() {
	case value.Int:
		length, err := pgtext.IntervalOf(v.Int(), unit)
		return value.StringOf(length.String()), err
	case value.List:
		list := make([]value.Value, len(v.List()))
		for i, e := range v.List() {
			if list[i], err = spellDurations(e, unit); err != nil {
				return v, err
			}
		}
		return value.ListOf(list), nil
	default:
		return v, nil
	}
}
