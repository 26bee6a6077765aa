package scalar

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/timefmt"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// ColumnID identifies a column within a plan. The first column is 1, so 0 stands for none.
type ColumnID int

// Op is the operation of an Expr. The values appear in stored plans.
type Op string

// The operations, with the operands in Expr.Args and the other fields that they use.
const (
	Invalid  Op = ""         // a mistake that the Builder has reported
	Column   Op = "column"   // the column Column
	Constant Op = "constant" // Value
	Convert  Op = "convert"  // x, as Type. Name begins the message for a row that is not of that type
	Not      Op = "not"      // x
	And      Op = "and"      // x, y
	Or       Op = "or"       // x, y
	If       Op = "if"       // condition, x, y
	Coalesce Op = "coalesce" // x, y
	IsNull   Op = "is_null"  // x
	NotNull  Op = "not_null" // x
	Try      Op = "try"      // x, or null where that fails. N is 0, Consistent or OnValues
	// Compare applies the operator Name to x, y. If y is a float literal and x is untyped, Value is the decimal that y
	// stands for in the rows where x is a decimal.
	Compare Op = "compare"
	In      Op = "in"     // x, list
	List    Op = "list"   // the elements
	Object  Op = "object" // names and values in turn
	Member  Op = "member" // x, index. Name is "?" if a mismatch gives null instead of failing
	// Apply calls Func. If that is not deterministic, N numbers the call within its expression, which selects its random
	// numbers. If it has a Definition, Name is a parameter of its loop.
	Apply Op = "apply"
	// Lambda applies Name (filter, map, any, all, Select or Where) to list, body. Each element counts as N values
	// towards MaxMemory.
	Lambda  Op = "lambda"
	Element Op = "element" // the element of the Lambda that is N levels further out than the innermost one
	// Parameter is Context.Parameters[N]. Only ad hoc queries have one, so it is never stored.
	Parameter Op = "parameter"
)

// The values of Expr.N that select SQL's meaning of a node. Under both, NaN equals itself and is above all other floats,
// and false is below true.
const (
	// ThreeValued makes a Compare or an In null where an operand is null. A filter skips the right side of such an And
	// wherever the left side is not true.
	ThreeValued = 1
	// NullIsValue is for a Compare with == or != that treats null as a value: IS NOT DISTINCT FROM and its negation.
	NullIsValue = 2
)

// Expr is a node of a typed expression. It is immutable, and may be shared.
type Expr struct {
	Op     Op
	Type   types.Type
	Args   []*Expr   `json:"-"`
	Column ColumnID  `json:",omitempty"`
	Value  Literal   `json:",omitzero"`
	Func   *Function `json:",omitempty"`
	Name   string    `json:",omitempty"`
	N      int       `json:",omitempty"`
	Source
}

// Source is how a node was written. It affects only messages.
type Source struct {
	Text string // shortened if it is long
	// View names the plain view that has the node, in an ad hoc query. A call then fails with a ViewError.
	View string `json:"-"`
	// Code is the SQLSTATE of a node that always fails. A stored plan lacks it.
	Code pgerror.Code `json:"-"`

	// These are needed only by the Builder.
	Start, At int    `json:"-"` // the byte offsets of the node's first token, and of its operator or name
	Digits    string `json:"-"` // the digits of a float literal, which next to a decimal is read as a decimal
}

// Subject is how messages refer to an operand.
func (s Source) Subject() string {
	if len(s.Text) > 40 {
		return "the argument"
	}
	return s.Text
}

// Describe names the expression and its type for a message, as in "carrier is a string".
func (e *Expr) Describe() string { return e.Subject() + " is " + types.Article(e.Type.Type) }

// NewColumn returns a reference to a column.
func NewColumn(s Source, id ColumnID, t types.Type) *Expr {
	return &Expr{Op: Column, Type: t, Column: id, Source: s}
}

// Nodes yields e and all its descendants, each before its operands.
func (e *Expr) Nodes() iter.Seq[*Expr] { return func(yield func(*Expr) bool) { e.walk(yield) } }

func (e *Expr) walk(yield func(*Expr) bool) bool {
	return yield(e) && !slices.ContainsFunc(e.Args, func(a *Expr) bool { return !a.walk(yield) })
}

// Columns lists the columns that e reads. A column may occur more than once.
func (e *Expr) Columns() (all []ColumnID) {
	for n := range e.Nodes() {
		if n.Op == Column {
			all = append(all, n.Column)
		}
	}
	return all
}

// Deterministic reports whether the value depends on nothing but the row.
func (e *Expr) Deterministic() bool {
	for n := range e.Nodes() {
		if n.Op == Apply && n.Func.impure {
			return false
		}
	}
	return true
}

// CallsGo reports whether the expression calls a Custom function.
func (e *Expr) CallsGo() bool {
	for n := range e.Nodes() {
		if n.Op == Apply && n.Func.custom {
			return true
		}
	}
	return false
}

// UsesZoneRules reports whether a call names a time zone whose rules can change with the machine's database.
func (e *Expr) UsesZoneRules() bool {
	for n := range e.Nodes() {
		if zone := n.zone(); zone != nil && (!zone.constant() || zone.Value.Kind() == value.String && timefmt.HasRules(zone.Value.Str())) {
			return true
		}
	}
	return false
}

// ParsesTimes reports whether it may read a time from a text, which can name a time zone.
func (e *Expr) ParsesTimes() bool {
	mayBeText := func(arg *Expr) bool {
		t := arg.Type.Type
		return !arg.constant() && (t.Kind == vec.String || t.Kind == vec.Any || t.Elem == vec.String)
	}
	for n := range e.Nodes() {
		givesTimes := n.Type.Kind == vec.Time || n.Type.Elem == vec.Time
		if (n.Op == Apply || n.Op == Convert) && givesTimes && slices.ContainsFunc(n.Args, mayBeText) {
			return true
		}
	}
	return false
}

// zone returns the argument of a call that names a time zone, or nil.
func (e *Expr) zone() *Expr {
	switch {
	case e.Op != Apply:
	case e.Func.defined != nil && e.Func.defined.Zoned:
		return e.Args[0]
	case slices.ContainsFunc(e.Func.overloads, func(o overload) bool { return o.zoned && o.takes(len(e.Args)) }):
		return e.Args[len(e.Args)-1]
	}
	return nil
}

// Rewrite returns e with every node replaced by what f returns for it, operands first. f receives a copy that it may
// modify.
func (e *Expr) Rewrite(f func(*Expr) *Expr) *Expr {
	c := *e
	c.Args = slices.Clone(e.Args)
	for i, a := range c.Args {
		c.Args[i] = a.Rewrite(f)
	}
	return f(&c)
}

// Unspelled returns e without its Sources, so that nothing in it depends on how it was written.
func (e *Expr) Unspelled() *Expr {
	return e.Rewrite(func(n *Expr) *Expr {
		n.Source = Source{}
		return n
	})
}

// Equal reports whether two expressions compute the same thing in the same way, however they were written.
func (e *Expr) Equal(o *Expr) bool {
	return e.Op == o.Op && e.Type == o.Type && e.Column == o.Column && e.Func == o.Func && e.N == o.N &&
		(e.Name == o.Name || e.Op == Convert) && slices.EqualFunc(e.Args, o.Args, (*Expr).Equal) &&
		bytes.Equal(value.AppendBinary(nil, e.Value.Value), value.AppendBinary(nil, o.Value.Value))
}

// Format writes the expression for a plan. column names a column.
func (e *Expr) Format(column func(ColumnID) string) string {
	args := make([]string, len(e.Args))
	for i, a := range e.Args {
		args[i] = a.Format(column)
	}
	name := string(e.Op)
	switch e.Op {
	case Column:
		return column(e.Column)
	case Constant:
		return string(value.AppendJSON(nil, e.Value.Value))
	case Element:
		return fmt.Sprintf("element%d", e.N)
	case Parameter:
		return e.Text
	case Convert:
		return args[0] + "::" + e.Type.String()
	case And, Or, In:
		return "(" + strings.Join(args, " "+name+" ") + ")"
	case Compare:
		name = e.Name
		if e.N == ThreeValued {
			name = strings.NewReplacer("==", "=", "!=", "<>").Replace(name)
		}
		return "(" + strings.Join(args, " "+name+" ") + ")"
	case Member:
		return args[0] + e.Name + "[" + args[1] + "]"
	case Lambda:
		name = e.Name
	case Apply:
		name = e.Func.name
		if e.Func.operator && len(args) == 2 {
			return "(" + strings.Join(args, " "+name+" ") + ")"
		}
		if e.Name != "" {
			name += "<" + e.Name + ">"
		}
	default:
	}
	return name + "(" + strings.Join(args, ", ") + ")"
}
