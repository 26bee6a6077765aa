// Package jsonvalue converts JSON text to values, by the types that the text itself has.
//
// Integers stay exact, even beyond 64 bits; other numbers are floats, unless the Decoder is exact. Strings refer to the
// text unless they have escapes. Everything else is allocated in an arena.
package jsonvalue

import (
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
)

// MaxValues is the most elements and members that one value may have, at all depths together.
const MaxValues = 2_000_000

// ErrTooMany is the error for a value beyond MaxValues.
var ErrTooMany = errors.New("the value has more than 2,000,000 elements and members")

// Decoder holds scratch memory. The zero value is ready for use by one goroutine.
type Decoder struct {
	// Exact keeps all digits of each number, as jsonb does. The result is then written as JSON with the same numbers.
	Exact bool

	stack   []value.Value // the elements and members of the unfinished lists and objects
	count   int
	objects int // how many objects enclose the current value
}

// Parse validates and converts a document.
func (d *Decoder) Parse(doc []byte, mem *vec.Arena) (value.Value, error) {
	f, err := jsonscan.Value(doc)
	if err != nil {
		return value.Value{}, err
	}
	return d.Field(&f, mem)
}

// Field converts a value that jsonscan has accepted.
func (d *Decoder) Field(f *jsonscan.Field, mem *vec.Arena) (value.Value, error) {
	d.count = 0
	return d.convert(f, mem)
}

func (d *Decoder) convert(f *jsonscan.Field, mem *vec.Arena) (value.Value, error) {
	switch f.Kind {
	case jsonscan.True, jsonscan.False:
		return value.BoolOf(f.Kind == jsonscan.True), nil
	case jsonscan.Number:
		if n, ok := jsonscan.ParseInt(f.Raw); ok {
			return value.IntOf(n), nil
		}
		return d.wideInteger(f.Raw)
	case jsonscan.Float:
		if d.Exact {
			return exactNumber(f.Raw)
		}
		x, ok := jsonscan.ParseFloat(f.Raw)
		if !ok {
			return value.Value{}, fmt.Errorf("%.40q is beyond the range of a float", f.Raw)
		}
		return value.FloatOf(x), nil
	case jsonscan.String:
		s, err := Text(f, mem)
		return value.StringOf(vec.Text(s)), err
	case jsonscan.Array, jsonscan.Object:
		return d.nested(f, mem)
	}
	return value.NullValue(), nil
}

// wideInteger converts an integer beyond int64. Within an object it remains a JSON number when it is written again.
// Elsewhere it is an ordinary decimal, which is how stored rows hold it.
func (d *Decoder) wideInteger(text []byte) (value.Value, error) {
	n, err := decimal.Parse(vec.Text(text))
	switch {
	case err != nil:
		return value.Value{}, fmt.Errorf("%.40q… is too long for an exact number: %w", text, err)
	case d.objects > 0, d.Exact:
		return value.WholeOf(n), nil
	}
	return value.DecimalOf(n), nil
}

func (d *Decoder) nested(f *jsonscan.Field, mem *vec.Arena) (value.Value, error) {
	var err error
	push := func(f jsonscan.Field) bool {
		var v value.Value
		v, err = d.convert(&f, mem)
		d.stack = append(d.stack, v)
		return err == nil
	}
	counted := func(f jsonscan.Field) bool {
		d.count++
		if d.count > MaxValues {
			err = ErrTooMany
			return false
		}
		return push(f)
	}
	base := len(d.stack)
	if f.Kind == jsonscan.Array {
		jsonscan.Elements(f.Raw, counted)
	} else {
		d.objects++
		jsonscan.Members(f.Raw, func(name, v jsonscan.Field) bool { return push(name) && counted(v) })
		d.objects--
	}
	parts := d.stack[base:]
	d.stack = d.stack[:base]
	if err != nil {
		return value.Value{}, err
	}
	kept := mem.Values(len(parts))
	copy(kept, parts)
	if f.Kind == jsonscan.Array {
		return value.ListOf(kept), nil
	}
	return value.ObjectOf(kept)
}

// Text returns the unescaped content of a JSON string.
func Text(f *jsonscan.Field, mem *vec.Arena) ([]byte, error) {
	if !f.Escaped {
		return f.Raw, nil
	}
	s, err := jsonscan.Unescape(mem.Tail(len(f.Raw)), f.Raw)
	if err != nil {
		return nil, err
	}
	return mem.Take(s), nil
}
