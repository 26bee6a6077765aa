package value

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/mem"
)

// Use says what the JSON columns of a Row are for.
type Use uint8

// The uses.
const (
	// Stored values are read by the type that has written them. It is the default.
	Stored Use = iota
	// Displayed values are stored, but no operator decodes them. They may have a part that has a marshaler and no
	// unmarshaler and cannot be read at all, such as an enum that writes its name.
	Displayed
	// Matched values are also found by their bytes, which must therefore stay those of earlier releases. The options
	// omitempty and omitzero apply to them in full.
	Matched
	// Foreign values are only written or only read by the type, as the result of a query or a column from a database.
	// They follow encoding/json, and nothing is read back.
	Foreign
)

// For returns the codec for another use. r may be nil.
func (r *Row[T]) For(use Use) *Row[T] {
	if r == nil || !r.layout.json {
		return r
	}
	return &Row[T]{r.layout.usedAs(use), r.typed}
}

// For is like Row.For.
func (r *AnyRow) For(use Use) *AnyRow { return &AnyRow{*r.usedAs(use)} }

func (l *layout) usedAs(use Use) *layout {
	other := *l
	other.fields = slices.Clone(l.fields)
	for i := range other.fields {
		other.fields[i].use = use
	}
	return &other
}

// Traits returns the traits of all columns.
func (l *layout) Traits() (all Traits) {
	for _, f := range l.fields {
		if f.form != nil {
			all |= f.form.traits
		}
	}
	return all
}

// appendJSON appends a column of kindJSON.
func (l *layout) appendJSON(dst []byte, f *field, v reflect.Value) ([]byte, error) {
	if f.message {
		return appendMessage(dst, v)
	}
	text, err := jsonWriter{use: f.use}.value(make([]byte, 0, 64), f.form, v)
	if err != nil {
		return dst, fmt.Errorf("column %s: %w", f.name, extendPath(pathOf("", l.typ, f.index), err))
	}
	if w := watchOf(l.typ); w != nil {
		_, loss := jsonWriter{use: f.use, exact: true}.value(nil, f.form, v)
		w.note(l.typ, within(pathOf("", l.typ, f.index), loss))
	}
	if isNull(text) {
		return AppendBinary(dst, NullValue()), nil
	}
	if replaced(text) {
		return dst, fmt.Errorf("column %s: a string within it isn't UTF-8", f.name)
	}
	return AppendBinary(dst, JSONOf(mem.Text(text))), nil
}

// storeJSON reads a column of kindJSON.
func (f *field) storeJSON(target reflect.Value, v Value) error {
	if f.message {
		return storeMessage(target, v)
	}
	if v.kind == List && f.cells != nil {
		if f.storeCells(target, v.ref.Slice()) {
			return nil
		}
		target.SetZero()
	}
	if v.IsNested() { // an imported row, or the result of an aggregate
		v = JSONOf(mem.Text(AppendJSON(nil, v)))
	}
	if !v.IsJSON() {
		return fmt.Errorf("%w: %s, not %s", errKind, v.kind, f.typ)
	}
	r := jsonReader{use: f.use}
	if err := r.value(f.form, v.ref.Bytes(), target); err != nil {
		return fmt.Errorf("%w: %w", ErrCorrupt, err)
	}
	return nil
}
