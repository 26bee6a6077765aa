package plan

import (
	"errors"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/state"
)

// GoTypes describes the Go types whose values a pipeline stores. It is zero for a pipeline file, and in the definitions
// of b338e9e1 and earlier releases.
type GoTypes struct {
	// Digest identifies the shapes of all stored types, as the program has them.
	Digest string `json:"digest,omitempty"`
	// States has the types in each state and its companions. In a store, it also covers the states that earlier
	// pipelines have left.
	States map[string]StoredTypes `json:"states,omitempty"`
	// Decoded has the type of each source's values, if it has a shape.
	Decoded map[string]*shape.Shape `json:"decoded,omitempty"`
	// Exchanged is like Digest, but also covers the values that tasks send to each other. It is not stored.
	Exchanged string `json:"-"`
	// Marshaled lists the stored and sent types that are encoded through a user's marshaler.
	Marshaled []reflect.Type `json:"-"`
	// LoneUnmarshalers has an element for each state with such types.
	LoneUnmarshalers []LoneUnmarshalers `json:"-"`
}

// LoneUnmarshalers describes the types in one state that have an unmarshaler without a matching marshaler. Their values
// are written and read by their fields.
type LoneUnmarshalers struct {
	State   string
	GoNames []string
	// HasListedScalars says that some of the types are scalars in the list that an aggregate returns.
	HasListedScalars bool
	// Checks returns functions for the rows of the state and its companions, by their names, given the types that the store
	// has recorded. They fail if an unmarshaler would change a value.
	Checks func(stored StoredTypes) map[string]RewriteRow
	// HasUnchecked says that those functions do not see the values of all types.
	HasUnchecked bool
}

// StoredTypes are the types in one state.
type StoredTypes []StoredType

// Named returns the type with a name, or nil.
func (all StoredTypes) Named(name string) *StoredType {
	if i := slices.IndexFunc(all, func(t StoredType) bool { return t.Name == name }); i >= 0 {
		return &all[i]
	}
	return nil
}

// StoredType is one use of a Go type in a state. The fields after Columns are known only for the running program.
type StoredType struct {
	// Name says what the values are to the state, such as "key" or "left value".
	Name string `json:"name"`
	// Map names the updater's map whose keys or values they are, if they are any.
	Map string `json:"map,omitempty"`
	// Aggregate names the aggregate whose arguments they are, if they are any.
	Aggregate string       `json:"aggregate,omitempty"`
	Shape     *shape.Shape `json:"shape"`
	// Columns names those of the schema's Values that only repeat what Shape says.
	Columns []string `json:"columns,omitempty"`

	// GoName is the name of the type, for messages. It is empty if no Conversion can apply.
	GoName string `json:"-"`
	// Fixed says why the stored values cannot be rewritten. It is empty if they can.
	Fixed string `json:"-"`
	// Compared says that equal values must keep equal bytes. It requires Fixed.
	Compared bool `json:"-"`
	// FoldedFrom names the stored type from which an operator computes these values again, if it does.
	FoldedFrom string `json:"-"`
	// Unmatched lists the fields that other types in the pipeline try to read from it, in place of some of its own.
	Unmatched []UnmatchedField `json:"-"`
}

// UnmatchedField is a nested field that the type of a reader has, and the stored type lacks.
type UnmatchedField struct{ Reader, Path string }

// Conversion describes a user's function that converts the values of one type in one state.
type Conversion struct {
	State  string
	Map    string // see StoredType.Map
	GoName string // of the function's result
	// From has the shape of the function's argument for each StoredType to which the function can apply, by its name.
	From map[string]*shape.Shape
}

// Target returns the name by which the user refers to the values.
func (c Conversion) Target() string {
	if c.Map == "" {
		return c.State
	}
	return MapName(c.State, c.Map)
}

// Reshaping says how a migration rewrites the values of one StoredType.
type Reshaping struct {
	Stored *shape.Shape
	// Conversion is an index into Migration.Convert, or -1 if each field keeps its value.
	Conversion int
}

// Reshaper returns the functions that rewrite a state and its companions, by their names. types has the types that
// change, by StoredType.Name.
type Reshaper func(state string, types map[string]Reshaping) map[string]RewriteRow

// RewriteRow returns the new value of a stored row. The rows of a state are passed in their stored order.
type RewriteRow func(row StoredRow) ([]byte, error)

// ErrRowDeleted is what a RewriteRow returns to leave its row out.
var ErrRowDeleted = errors.New("the row is deleted")

// StoredRow is a row of a state that is being rewritten.
type StoredRow struct {
	Key, Value []byte
	Shards     int
	// Get reads another row of the state, as it was before.
	Get func(key []byte) ([]byte, bool, error)
	// GetOwner is like Get for the state that it belongs to.
	GetOwner func(key []byte) ([]byte, bool, error)
	// Cursor reads the index rows of the state, as they were before. It only moves forward.
	Cursor func() index.Cursor
}

// Index returns the index of the row's key.
func (r *StoredRow) Index() *index.Index {
	x := &index.Index{Open: r.Cursor}
	x.Select(state.ShardOf(r.Key, r.Shards), r.Key)
	return x
}

// StoredFold is an accumulator, with the stored cells from which its operator can compute it again.
type StoredFold struct {
	Result []byte
	Start  []byte // the accumulator before the deltas, or nil
	Deltas [][]byte
}

// RewriteValue returns the new encoding of a value. It does not modify its argument.
type RewriteValue func(stored []byte) ([]byte, error)

// Types returns the Go types that the plan stores.
func (p *Plan) Types() GoTypes {
	if p.Definition == nil {
		return GoTypes{}
	}
	return p.Definition.Types
}
