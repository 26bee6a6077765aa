package agg

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// Func describes an aggregate function of declared pipelines.
type Func struct {
	Name             string
	MinArgs, MaxArgs int
	entry            *aggfunc.Func
	// Param names the constant second argument: "n" or "k" for the number of values kept, "p" for the quantile, or
	// empty if there is none. MinArgs and MaxArgs include it.
	Param string
}

var funcs = aggfunc.Available(aggfunc.Groups)

func funcOf(entry *aggfunc.Func) Func {
	least, most := entry.Arity()
	return Func{Name: entry.Name, MinArgs: least, MaxArgs: most, Param: string(entry.Constant), entry: entry}
}

// Lookup returns the function of that name.
func Lookup(name string) (Func, bool) {
	entry, ok := funcs[name]
	if !ok {
		return Func{}, false
	}
	return funcOf(entry), true
}

// Names lists the functions in alphabetical order.
func Names() []string { return slices.Sorted(maps.Keys(funcs)) }

// Result returns the type of the result for the type of the argument ("" for count), both named as state.Column
// names them.
func (f Func) Result(arg string) (string, error) {
	if f.entry == nil {
		return arg, nil
	}
	kind := kindNamed(arg)
	if need := f.needs(kind); need != "" {
		article := "a"
		if arg != "" && strings.Contains("aeiou", arg[:1]) {
			article = "an"
		}
		return "", fmt.Errorf("%s() needs %s, not %s %s", f.Name, need, article, arg)
	}
	if result := f.entry.Result(types.Type{Type: vec.Type{Kind: kind}}).Kind; result != kind {
		return result.String(), nil
	}
	return arg, nil
}

// Exact reports whether Merge is exactly associative for arguments of a type; see the function Exact.
func (f Func) Exact(arg string) bool {
	if f.entry == nil || len(f.entry.Takes) == 0 {
		return f.entry != nil && arg == ""
	}
	kind := kindNamed(arg)
	return kind != vec.Null && f.needs(kind) == "" && f.entry.Exact(kind)
}

// needs returns "" if the function accepts a first argument of the given kind, and otherwise describes what it accepts.
// Cells can order booleans and bytes, although expressions cannot.
func (f Func) needs(kind vec.Kind) string {
	switch takes := f.entry.Takes; {
	case len(takes) == 0 || takes[0].Has(kind):
		return ""
	case takes[0] != aggfunc.Ordered:
		return string(takes[0])
	case kind == vec.Bool || kind == vec.Bytes:
		return ""
	}
	return "a value that has an order"
}

// kindNamed returns the kind of a column's type, or vec.Null if it has none.
func kindNamed(typ string) vec.Kind {
	for k := vec.Any; k <= vec.List; k++ {
		if k.String() == typ {
			return k
		}
	}
	return vec.Null
}
