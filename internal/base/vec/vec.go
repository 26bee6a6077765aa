// Package vec holds rows as typed columns, in chunks of a few thousand rows.
//
// A column's content depends only on what was written to it, never on map order, pointer identity or an earlier chunk.
// Once its buffers have grown to the size of a chunk, refilling it does not allocate.
//
// A Column belongs to one goroutine. Str and Any refer to memory that the column does not own (a record's value, an
// Arena), and are valid as long as that memory is.
package vec

// Kind is what a column holds.
type Kind uint8

const (
	Null    Kind = iota // nothing but nulls: the type of the literal nil
	Any                 // values whose kind varies by row, such as an undeclared field of a JSON document
	Bool                //
	Int                 // 64 bits
	Float               //
	Decimal             //
	String              // UTF-8
	Bytes               //
	Time                // a value.Instant
	List                // of elements of one kind
	Object              // only as a result of KindOf: objects are held in Any columns
)

var kindNames = [...]string{
	Null: "nil", Any: "any", Bool: "bool", Int: "int", Float: "float", Decimal: "decimal", String: "string",
	Bytes: "bytes", Time: "timestamp", List: "list", Object: "object",
}

func (k Kind) String() string { return kindNames[k] }

// Type is a column's type. Types are compared with ==.
type Type struct {
	Kind Kind
	Elem Kind // the kind of a List's elements: Any for nested lists, Null for a non-list or a list known to be empty
}

// ListOf is the type of lists of elem.
func ListOf(elem Kind) Type { return Type{Kind: List, Elem: elem} }

func (t Type) String() string {
	if t.Kind == List && t.Elem != Null {
		return "list<" + t.Elem.String() + ">"
	}
	return t.Kind.String()
}

// Article returns the type's name with its indefinite article, as in "an int". Callers choose their own wording for
// Null and Any.
func (t Type) Article() string {
	switch t.Kind {
	case Int:
		return "an int"
	case Object:
		return "an object"
	case Bytes:
		return "bytes"
	default:
		return "a " + t.String()
	}
}

// Rows is a chunk of rows. All its columns have N rows; unused columns may be nil.
type Rows struct {
	N    int
	Cols []*Column
}

// Iota returns sel with the numbers 0 to n-1: the selection of all rows. The memory of sel is used again.
func Iota(sel []int32, n int) []int32 {
	if cap(sel) < n {
		sel = make([]int32, 0, n)
	}
	for len(sel) < n {
		sel = append(sel, int32(len(sel)))
	}
	return sel[:n]
}
