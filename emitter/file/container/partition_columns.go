package container

import (
	"cmp"
	"encoding"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
)

// ReadsPartitionColumns tells package engine that the results of New implement hive.Decoder.
func (rows[T]) ReadsPartitionColumns() bool { return reflect.TypeFor[T]().Kind() == reflect.Struct }

// SetPartitionColumns implements hive.Decoder.
func (d *rowDecoder[T]) SetPartitionColumns(columns hive.Columns) { d.inPath = columns }

// partitionField is a field of a struct that takes its value from a directory.
type partitionField struct {
	index int
	from  *hive.Column
}

// partitionFields returns the fields of t that a file's schema lacks and its path has.
func partitionFields(t reflect.Type, schema *schemacodec.AvroSchema, inPath hive.Columns) (all []partitionField) {
	if len(inPath) == 0 || t.Kind() != reflect.Struct {
		return nil
	}
	missing := schema.Missing(schemacodec.AvroNames(t))
	for f := range t.Fields() {
		tag, _, _ := strings.Cut(f.Tag.Get("avro"), ",")
		name := cmp.Or(tag, f.Name)
		if _, lacks := missing[name]; lacks && f.IsExported() && inPath.Has(name) {
			all = append(all, partitionField{f.Index[0], inPath.Find(name)})
		}
	}
	return all
}

// set fills the field in a struct. Null leaves it zero, as a null in the file does.
func (f partitionField) set(row reflect.Value) error {
	v := row.Field(f.index)
	t := v.Type()
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if f.from.IsNull(t.Kind() == reflect.String) {
		return nil
	}
	if v.Kind() == reflect.Pointer {
		v.Set(reflect.New(t))
		v = v.Elem()
	}
	return f.from.Explain(setText(v, f.from.Value))
}

func setText(v reflect.Value, text string) error {
	switch into := v.Addr().Interface().(type) {
	case *time.Time:
		at, err := new(timefmt.Format).Parse([]byte(text))
		*into = at.Time()
		return err
	case *any:
		*into = text
		return nil
	case encoding.TextUnmarshaler:
		return into.UnmarshalText([]byte(text))
	}
	switch {
	case v.Kind() == reflect.String:
		v.SetString(text)
		return nil
	case v.Kind() == reflect.Bool:
		b, err := strconv.ParseBool(text)
		v.SetBool(b)
		return err
	case v.CanInt():
		n, err := strconv.ParseInt(text, 10, v.Type().Bits())
		v.SetInt(n)
		return err
	case v.CanUint():
		n, err := strconv.ParseUint(text, 10, v.Type().Bits())
		v.SetUint(n)
		return err
	case v.CanFloat():
		x, err := strconv.ParseFloat(text, v.Type().Bits())
		v.SetFloat(x)
		return err
	}
	return fmt.Errorf("a field of type %s cannot take a text", v.Type())
}
