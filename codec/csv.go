package codec

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/format/csvscan"
	"github.com/tridentd/tridentd/internal/format/hive"
)

// CSV reads records of CSV text into the struct T, by the columns' names. A name that the header line lacks matches a
// column that differs only in case or spacing, and a column without a name is column_N, counted from 1. A cell whose
// text is one of nulls, quoted or not, is null, and so is an empty cell for a number, a bool or a time. Those may have
// spaces around them, and numbers may have thousands separators and a decimal comma. A record with more or fewer fields
// than the header line is a bad record.
func CSV[T any](nulls ...string) Decoder[T] {
	d := &csvDecoder[T]{nulls: slices.Clone(nulls)}
	slices.Sort(d.nulls)
	d.nulls = slices.Compact(d.nulls)
	t := reflect.TypeFor[T]()
	c := newCompiler()
	n, err := c.compile(t, t.String())
	switch {
	case err != nil:
		d.err = err
	case n.str == nil:
		d.err = fmt.Errorf("%s: a CSV record can only be decoded into a struct", t)
	default:
		d.str = n.str
		for i, f := range n.str.fields {
			if f.node.text == nil {
				d.err = fmt.Errorf("%s: a CSV field cannot be decoded into %s", t.String()+"."+t.FieldByIndex(f.path).Name, f.node.name)
				break
			}
			d.text = append(d.text, n.str.names[i]+" "+f.node.name)
			d.kinds = append(d.kinds, cellKind(t.FieldByIndex(f.path).Type))
		}
	}
	return d
}

func cellKind(t reflect.Type) csvscan.Kind {
	zero := reflect.Zero(t)
	switch {
	case isNull(t):
		return cellKind(t.Field(0).Type)
	case t == timeType || t == durationType:
		return csvscan.Scalar
	case t == reflect.TypeFor[decimal.Decimal]():
		return csvscan.Real
	case reflect.PointerTo(t).Implements(textUnmarshalerType):
		return csvscan.Text
	case zero.CanInt() || zero.CanUint():
		return csvscan.Integer
	case zero.CanFloat():
		return csvscan.Real
	case t.Kind() == reflect.Bool:
		return csvscan.Bool
	}
	return csvscan.Text
}

type csvDecoder[T any] struct {
	kinds []csvscan.Kind // parallel to str.fields
	str   *structure
	nulls []string
	text  []string
	err   error
}

func (d *csvDecoder[T]) CSV() bool  { return true }
func (d *csvDecoder[T]) Err() error { return d.err }

func (d *csvDecoder[T]) Describe() string {
	if len(d.nulls) == 0 {
		return "csv {" + strings.Join(d.text, ", ") + "}"
	}
	return fmt.Sprintf("csv {%s} nulls %q", strings.Join(d.text, ", "), d.nulls)
}

func (d *csvDecoder[T]) New() Decode[T] {
	if d.err != nil {
		panic("codec: New called on an invalid decoder: " + d.err.Error())
	}
	return &csvDecode[T]{str: d.str, kinds: d.kinds, nulls: d.nulls}
}

type csvDecode[T any] struct {
	kinds   []csvscan.Kind
	str     *structure
	nulls   []string
	columns int   // the number of columns in the header line
	at      []int // the column of each field, or csvscan.Missing if it is one of inPath
	inPath  hive.Columns
	fields  [][]byte
	texts   texts
	scratch []byte
	clean   []byte
}

func (d *csvDecode[T]) Begin(columns []string) error {
	if columns == nil {
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "decode", fmt.Errorf("the source has no columns"),
			"use a source with a header line for CSV, or another decoder")
	}
	d.columns, d.at = len(columns), d.at[:0]
	header := csvscan.NewHeader(columns)
	for _, name := range d.str.names {
		i := header.Find(name)
		if i == csvscan.Missing && !d.inPath.Has(name) {
			remedy := "add the column, or rename the field with a trident tag; for a file without a header line, use WithColumns"
			if near, ok := names.Nearest(name, columns); ok {
				remedy = fmt.Sprintf("did you mean %s? Set it with a trident tag", near)
			}
			return batch.NewError(batch.Permanent, batch.CodeConfiguration, "decode",
				fmt.Errorf("the header line has no column %s: %s", name, csvscan.List(columns)), remedy)
		}
		if i == csvscan.Twice {
			return batch.NewError(batch.Permanent, batch.CodeConfiguration, "decode",
				fmt.Errorf("the header line has the column %s twice", name), "name each column once")
		}
		d.at = append(d.at, i)
	}
	return nil
}

func (d *csvDecode[T]) Decode(r *batch.Record, into *T) error {
	if r.Value == nil {
		return errNull
	}
	if d.at == nil {
		panic("codec: Decode before Begin")
	}
	dialect := csvscan.DialectOf(r)
	var err error
	if d.fields, d.scratch, err = dialect.SplitRecord(r.Value, d.columns, d.fields[:0], d.scratch[:0]); err != nil {
		return err
	}
	v := reflect.ValueOf(into).Elem()
	for i := range d.str.fields {
		f := &d.str.fields[i]
		if d.at[i] == csvscan.Missing {
			if err := f.node.setFromPath(&d.texts, f.in(v), d.inPath.Find(d.str.names[i])); err != nil {
				return err
			}
			continue
		}
		cell := d.fields[d.at[i]]
		if err := d.set(f.node, d.kinds[i], f.in(v), cell, dialect); err != nil {
			return dialect.FieldError(d.str.names[i], cell, err)
		}
	}
	return nil
}

// set stores a cell in v. A cell that does not parse as it is written is cleaned first.
func (d *csvDecode[T]) set(n *node, kind csvscan.Kind, v reflect.Value, cell []byte, dialect csvscan.Dialect) error {
	switch {
	case d.isNull(cell):
	case kind == csvscan.Text:
		return n.text(&d.texts, v, cell)
	case len(cell) > 0 && dialect.Literal(kind) && n.text(&d.texts, v, cell) == nil:
		return nil
	default:
		plain, err := dialect.Clean(kind, cell, &d.clean)
		if err != nil {
			return err
		}
		if len(plain) > 0 && !d.isNull(bytes.TrimSpace(cell)) {
			return n.text(&d.texts, v, plain)
		}
	}
	if !n.null {
		return errNullField
	}
	v.SetZero()
	return nil
}

func (d *csvDecode[T]) isNull(text []byte) bool {
	return slices.ContainsFunc(d.nulls, func(n string) bool { return n == string(text) })
}
