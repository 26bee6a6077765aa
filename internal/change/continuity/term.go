package continuity

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// term identifies how a column or a set of rows is computed.
type term struct {
	digest string
	// fields are the columns of the sources that it depends on.
	fields map[field]bool
	// cells are the results of aggregates that it reads, in the order of their first use.
	cells []rel.ColumnID
	// enums are the types of the labels whose positions are part of its value.
	enums []sqlfunc.Type
	// isCount says that the value is zero for a group without rows.
	isCount bool
}

// field is a column of a source.
type field struct{ source, name string }

func (f field) String() string { return "column " + f.name + " of " + f.source }

func sortedFields[V any](all map[field]V) []field {
	return slices.SortedFunc(maps.Keys(all), func(a, b field) int {
		return cmp.Or(cmp.Compare(a.source, b.source), cmp.Compare(a.name, b.name))
	})
}

// combine returns the term of an operation on other terms.
func combine(operation string, operands ...term) term {
	t := term{fields: map[field]bool{}}
	text := fmt.Appendf(nil, "%q", operation)
	for _, o := range operands {
		text = append(text, o.digest...)
		maps.Copy(t.fields, o.fields)
		t.cells = union(t.cells, o.cells)
		t.enums = union(t.enums, o.enums)
	}
	sum := sha256.Sum256(text)
	t.digest = string(sum[:])
	return t
}

func union[T comparable](all, more []T) []T {
	for _, e := range more {
		if !slices.Contains(all, e) {
			all = append(all, e)
		}
	}
	return all
}

func byDigest(a, b term) int { return cmp.Compare(a.digest, b.digest) }

// oneOf returns the term of a column that several paths compute. Their order and their number do not matter.
func oneOf(paths []term) term {
	t := combine("", paths...)
	t.isCount = !slices.ContainsFunc(paths, func(p term) bool { return !p.isCount })
	distinct := slices.SortedFunc(slices.Values(paths), byDigest)
	distinct = slices.CompactFunc(distinct, func(a, b term) bool { return a.digest == b.digest })
	t.digest = combine("one of", distinct...).digest
	return t
}

// storedAlike reports whether two columns have the same values, and the same bytes for each label of an enum.
func storedAlike(was, is term) bool { return was.digest == is.digest && keepsPositions(was, is) }

// keepsPositions reports whether the enums in a term have at most gained labels at their ends.
func keepsPositions(was, is term) bool {
	return slices.EqualFunc(was.enums, is.enums, func(a, b sqlfunc.Type) bool {
		before, after := a.Labels(), b.Labels()
		return len(before) <= len(after) && slices.Equal(before, after[:len(before)])
	})
}

// expr returns the term of an expression.
func (v *version) expr(e *scalar.Expr) term {
	switch {
	case e.Op == scalar.Column:
		return v.columns[e.Column]
	case e.Op == scalar.Constant:
		return constant(e.Value.Value)
	case v.ignores.caseRules && sqlfunc.CaseMappingOf(e) != "":
		return combine("case "+string(sqlfunc.CaseMappingOf(e)), v.withCaseRules.exprs(e.Args)...)
	case v.ignores.caseRules:
		return v.withCaseRules.expr(e)
	case e.Op == scalar.Convert && e.Type.Kind == vec.Decimal && e.Args[0].Type.Kind == vec.Int:
		return v.expr(e.Args[0])
	}
	operands := v.exprs(e.Args)
	t := combine(v.operation(e), operands...)
	t.isCount = e.Op == scalar.Coalesce && operands[0].isCount
	if keyed, ok := sqlfunc.KeyedType(e); ok && keyed.Elem().IsEnum() {
		t.enums = union(t.enums, []sqlfunc.Type{keyed})
	} else if e.Type.Kind != vec.Bytes && e.Type.Elem != vec.Bytes {
		t.enums = nil
	}
	return t
}

func (v *version) exprs(all []*scalar.Expr) []term { return lists.Map(all, v.expr) }

func constant(c value.Value) term {
	switch c.Kind() {
	case value.Int, value.Decimal:
		return combine("number " + c.String())
	case value.List:
		elements := lists.Map(c.List(), constant)
		return combine("list", elements...)
	default:
		return combine("constant " + string(value.AppendBinary(nil, c)))
	}
}

// operation describes a node of an expression without its operands.
func (v *version) operation(e *scalar.Expr) string {
	switch exact := sqlfunc.ExactOperation(e); {
	case exact != "":
		return "exact " + exact
	case sqlfunc.IsIntegerText(e):
		return "integer as text"
	case e.Op == scalar.Convert: // its name is a message
		return "convert to " + e.Type.Type.String()
	}
	return textOf(e.Op, e.Func, cmp.Or(v.editedEnums[e.Name], e.Name), e.N)
}

func textOf(settings ...any) string {
	text, err := json.Marshal(settings)
	if err != nil {
		panic(err) // they are parts of a plan, which can be stored
	}
	return string(text)
}
