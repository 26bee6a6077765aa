package engine

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/op/gotype"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// checkReader returns an error if a reader's types would get the values of other fields, or silently miss a renamed one.
// A reader may leave out nested fields. Decoding reports the other misfits.
func checkReader(stored plan.StoredTypes, schema *state.Schema, key, row reflect.Type) error {
	if have, err := gotype.Of(key, gotype.Row); err == nil && stored.Named(storedKey) != nil {
		if err := checkShape(key, stored.Named(storedKey).Shape, have.Shape); err != nil {
			return err
		}
	}
	have, err := gotype.Of(row, gotype.Row)
	if err != nil {
		return checkAccumulators(stored, schema, row)
	}
	if whole := stored.Named(storedValue); whole != nil && schema.Kind == "rows" {
		return checkShape(row, whole.Shape, have.Shape)
	}
	if len(schema.Values) == 1 {
		have.Shape.Fields[0].Name = schema.Values[0].Name
	}
	// The columns of an aggregate are read by name.
	want := &shape.Shape{Kind: shape.Struct, Fields: slices.Clone(have.Shape.Fields)}
	for i := range want.Fields {
		if s := columnShape(stored, &want.Fields[i]); s != nil {
			want.Fields[i].Shape = *s
		}
	}
	return checkShape(row, want, have.Shape)
}

// checkAccumulators checks the values that a reader's accumulators keep. agg.Decoder checks the accumulators themselves.
func checkAccumulators(stored plan.StoredTypes, schema *state.Schema, row reflect.Type) error {
	columns := valueNames(schema)
	for i, read := range gotype.ReadColumns(row, columns) {
		for _, t := range stored {
			if paths := unmatchedFields(&t, columns[i], read); len(paths) > 0 {
				return fmt.Errorf("type %s reads the field %s, which the state does not have", row, paths[0])
			}
		}
	}
	return nil
}

func valueNames(schema *state.Schema) []string {
	names := make([]string, len(schema.Values))
	for i, c := range schema.Values {
		names[i] = c.Name
	}
	return names
}

// columnShape returns the stored shape of the column of an aggregate that a field reads, or nil if it has none.
func columnShape(stored plan.StoredTypes, f *shape.Field) *shape.Shape {
	if whole := stored.Named(storedValue); whole != nil {
		if i := slices.IndexFunc(whole.Shape.Fields, func(o shape.Field) bool { return o.Name == f.Name }); i >= 0 {
			return &whole.Shape.Fields[i].Shape
		}
	}
	argument := stored.Named(storedAggregate(f.Name))
	if argument == nil || argument.Shape.Kind != shape.JSON || f.Kind != shape.JSON {
		return nil
	}
	if each := argument.Shape.Elem; f.Elem.Kind == shape.Slice && each.Kind != shape.Slice { // the result is a list
		return &shape.Shape{Kind: shape.JSON, Elem: &shape.Shape{Kind: shape.Slice, Elem: each}}
	}
	return argument.Shape
}

func checkShape(t reflect.Type, stored, have *shape.Shape) error {
	if edit := shape.Compare(stored, have); edit.Has(shape.Misreads) {
		return fmt.Errorf("type %s differs from the stored one: %s", t, edit)
	}
	return nil
}

// keyTypeOf returns K without any [Windowed] or [Spanned] around it.
func keyTypeOf[K comparable]() reflect.Type {
	if _, windowed := any(new(K)).(windowedKey); windowed {
		key, _ := reflect.TypeFor[K]().FieldByName("Key")
		return key.Type
	}
	return reflect.TypeFor[K]()
}

// readAs registers a type in which a step reads the rows of an aggregate.
func (s *stateRows) readAs(reader reflect.Type) {
	stored := s.p.storedIn(s.name)
	if stored == nil {
		return
	}
	columns := valueNames(&s.exchange.Rows().Schema)
	for i, read := range gotype.ReadColumns(reader, columns) {
		for _, t := range stored.types {
			for _, path := range unmatchedFields(&t.StoredType, columns[i], read) {
				s.noteUnmatched(t, plan.UnmatchedField{Reader: reader.String(), Path: path})
			}
		}
	}
}

// noteUnmatched only warns, because a reader may have fields of its own. A start refuses one that used to be stored.
func (s *stateRows) noteUnmatched(t *storedType, f plan.UnmatchedField) {
	if slices.Contains(t.Unmatched, f) {
		return
	}
	t.Unmatched = append(t.Unmatched, f)
	s.p.warnings = append(s.p.warnings, plan.Warning{
		Subject: "state " + s.name,
		Text:    fmt.Sprintf("type %s reads the field %s, which the state does not have", f.Reader, f.Path),
		Remedy:  `give it the name of a stored field, or tag it json:"-"`,
	})
}

// unmatchedFields returns the paths of the fields that a column's reader has in place of some of t. read may be nil.
func unmatchedFields(t *plan.StoredType, column string, read *shape.Shape) []string {
	stored := t.Shape
	switch i := slices.Index(t.Columns, column); {
	case read == nil:
		return nil
	case t.Name == storedValue && i >= 0:
		stored = &shape.Shape{Kind: shape.Struct, Fields: stored.Fields[i : i+1]}
		read = &shape.Shape{Kind: shape.Struct, Fields: []shape.Field{{Name: column, Shape: *read}}}
	case t.Aggregate != column:
		return nil
	case isList(read) && !isList(stored): // the result is a list of the arguments
		read = &shape.Shape{Kind: shape.JSON, Elem: read.Elem.Elem}
	}
	if edit := shape.Compare(stored, read); len(edit.Removed) > 0 {
		return edit.Added
	}
	return nil
}

func isList(s *shape.Shape) bool { return s.Kind == shape.JSON && s.Elem.Kind == shape.Slice }
