package rel

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/plan"
)

// Operator is a Node that brings together the rows of all tasks by key.
//
// Aggregate and Latest receive partial results. The other operators receive whole rows: see Shuffler.
//
//sumtype:decl
type Operator interface {
	Node
	// Base returns the part that all operators share.
	Base() *Exchange
}

// Exchange is the part that all operators share.
type Exchange struct {
	Name   string // unique in the plan; it names the partitions of the next stage and is digested
	Stream string // names the operator in errors

	Inputs  []*Input
	Key     []types.Field `json:",omitempty"` // without the columns of a window
	State   *State        `json:",omitempty"` // nil if the operator works within each batch
	Results []Column      `json:",omitempty"` // the columns that the operator computes
	// NullKeys is for a Join, a StateLookup, a Dedup, and a TopN that takes the place of a Dedup.
	NullKeys plan.NullKeys `json:",omitzero"`
	// KeyPairs is set in YAML, for a Join and a StateLookup. It has an element for each column of the key that the file names.
	KeyPairs []KeyPair `json:"-"`
	// KeepsCopy makes the operator store the updating rows that it receives even if Deriver.NeedsCopy does not require
	// it. That is needed if it has not received all current rows of its producers through the steps that it has now.
	KeepsCopy bool `json:",omitempty"`
	// KeyTitles, unless it is nil, has the names that a query in SQL gives the columns of Key. Only messages use them.
	KeyTitles []string `json:"-"`
	// Forgets is set for a View or an Events whose input is the updates of windows. It drops the rows of a window that
	// much batch time after the window has closed. An Events emits nothing for them.
	Forgets time.Duration `json:",omitempty"`
}

// KeyPair describes the two values that must be equal in a column of a key. Side 1 of a StateLookup is its state.
type KeyPair struct {
	Names [2]string     // by side, for messages
	Kinds [2][]vec.Kind // by side and path
}

// Input is one path into an operator.
type Input struct {
	Exit
	Side int `json:",omitempty"` // see Shuffle

	Key   []ColumnID `json:",omitempty"` // the columns that the rows are partitioned by
	Order []ColumnID `json:",omitempty"` // the columns that the operator sorts by, or the time of a lookup
	// Identity is the key of the upstream row, by which an Aggregate with windows reports late changes. It may be empty.
	Identity []ColumnID `json:",omitempty"`
	// Fields has the column of each of Shuffle.Fields or Latest.Values. It is 0 for a field that this path lacks.
	Fields []ColumnID `json:",omitempty"`

	Args     [][]*scalar.Expr `json:",omitempty"` // the arguments of each Value of an Aggregate or an Over
	KeyExprs []*scalar.Expr   `json:",omitempty"` // compute the key of a Latest; a row with a null key is rejected
	Remove   *scalar.Expr     `json:",omitempty"` // selects the rows that delete their key from a Latest
}

// Exprs lists the expressions that are evaluated for the rows of the input.
func (in *Input) Exprs() []*scalar.Expr {
	return slices.Concat(slices.Concat(in.Args...), in.KeyExprs, exprs(in.Remove).Exprs)
}

// Base implements Operator.
func (x *Exchange) Base() *Exchange { return x }

// Defines implements Node.
func (x *Exchange) Defines() []Column { return x.Results }

// Uses implements Node.
func (x *Exchange) Uses() (u Uses) {
	for _, in := range x.Inputs {
		u.Columns = slices.Concat(u.Columns, in.Key, in.Order, in.Identity)
		u.Exprs = append(u.Exprs, in.Exprs()...)
	}
	return u
}

func (x *Exchange) link(f func(Node) Node) {
	for _, in := range x.Inputs {
		in.From = f(in.From)
	}
}

// State is what an operator keeps from batch to batch.
type State struct {
	Name     string
	TTL      *plan.TTL `json:",omitempty"` // nil if rows do not expire
	External bool      `json:",omitempty"` // its rows are also written to an external store
}

// Shuffler is an Operator that receives whole rows.
//
//sumtype:decl
type Shuffler interface {
	Operator
	// Shuffled returns the part that all such operators share.
	Shuffled() *Shuffle
}

// Shuffle describes the rows that pass through a Shuffler. Side 0 is the stream's own rows. Side 1 is the other input
// of a Join, or the state of a StateLookup.
type Shuffle struct {
	Exchange
	Outer [2]bool `json:",omitzero"` // the sides whose rows are also emitted without a match
	// Fields are the columns that the results take from the inputs. A stored row has those of its side in this order.
	Fields []CarriedField `json:",omitempty"`
}

// CarriedField is a column of a Shuffler's results that holds a field of one side.
type CarriedField struct {
	Column
	Side   int    `json:",omitempty"`
	OnSide string // its name on that side; empty for a column that only orders the rows
}

// Shuffled implements Shuffler.
func (s *Shuffle) Shuffled() *Shuffle { return s }

// Defines implements Node.
func (s *Shuffle) Defines() (all []Column) {
	for _, f := range s.Fields {
		all = append(all, f.Column)
	}
	return append(all, s.Results...)
}

// Carried lists the fields of a side, as indices in Fields.
func (s *Shuffle) Carried(side int) (all []int) {
	for i, f := range s.Fields {
		if f.Side == side {
			all = append(all, i)
		}
	}
	return all
}

// onlyInput returns the input of a side, or nil if it has several.
func (s *Shuffle) onlyInput(side int) *Input {
	all := slices.DeleteFunc(slices.Clone(s.Inputs), func(in *Input) bool { return in.Side != side })
	if len(all) != 1 {
		return nil
	}
	return all[0]
}

// carry returns the columns of the results that hold the given columns of an input. ok is false if one is not
// carried.
func (s *Shuffle) carry(in *Input, columns []ColumnID) (carried []ColumnID, ok bool) {
	for _, c := range columns {
		i := slices.Index(in.Fields, c)
		if i < 0 {
			return nil, false
		}
		carried = append(carried, s.Fields[i].ID)
	}
	return carried, true
}

// ownKey returns the columns of the results that hold the operator's key.
func (s *Shuffle) ownKey() (key []ColumnID, ok bool) {
	for _, k := range s.Key {
		i := slices.IndexFunc(s.Fields, func(f CarriedField) bool { return f.Side == 0 && f.OnSide == k.Name })
		if i < 0 {
			return nil, false
		}
		key = append(key, s.Fields[i].ID)
	}
	return key, true
}

// Forwards reports whether each result of an operator is one input row, which keeps its properties, its event time and
// the record that it comes from. This is not true of rows that are combined, joined or stored.
func Forwards(op Operator) bool {
	switch op := op.(type) {
	case *Sort, *Limit, *Repartition, *Dedup, *LateRows:
		return true
	case *StateLookup:
		return !op.AsOf()
	case *Aggregate, *Latest, *Join, *TopN, *Over, *Track, *Events, *View, *JoinIndex:
	}
	return false
}

// Retention returns the Retention field of a Join, an Over or a StateLookup, and 0 for other operators.
func Retention(op Operator) time.Duration {
	switch op := op.(type) {
	case *Join:
		return op.Retention
	case *Over:
		return op.Retention
	case *StateLookup:
		return op.Retention
	default:
		return 0
	}
}
