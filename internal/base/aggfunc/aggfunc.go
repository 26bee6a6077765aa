// Package aggfunc is the table of aggregate functions. Each function is one entry, which holds all that front ends,
// planners and operators need to know about it besides how to compute it. Signatures are checked on types, so the
// table serves every language.
//
// The package is in base because the public package agg and the physical plan read it too.
package aggfunc

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/state"
)

// Func is the entry of one function. Entries are compared by address and never changed.
type Func struct {
	Name string

	// Takes has the class of each argument that is computed for every row.
	Takes []Class
	// Constant, if set, is written as the second argument, after the first argument that Takes describes.
	Constant Constant
	// Optional says that the last argument may be left out.
	Optional bool
	// result returns the type of the result for valid arguments. If it is nil, the result has the type of the first
	// argument.
	result func(args []types.Type) types.Type

	// Order says how the order of the rows can affect the result.
	Order Order
	// Folds says that the function keeps only a summary, from which no row can be taken back. See Call.KeepsAll.
	Folds bool
	// MergesInOrder says that partial results may be grouped in any way for merging, as long as their order stays.
	MergesInOrder bool
	// LongList says that the result is a list of all values. It is stored in chunks once it is long.
	LongList bool
	// Sorts says that the function keeps all values in order. It has no partial results that could be merged, so it
	// needs a retracting accumulator even for rows that are never retracted.
	Sorts bool
	// Hashes says that the function keeps only hashes of its values.
	Hashes bool
	// OncePerValue says that the function counts distinct values. Unless the aggregate retracts, a filter in front of it
	// passes each value of a group once.
	OncePerValue bool
	// LooksBack says that the result is the argument of an earlier row, whatever the frame. There is no accumulator.
	LooksBack bool
	// ReadAs, if set, names the function whose Go accumulator reads the stored cells.
	ReadAs string

	// NotIn has the places where the function is not available, and Instead says what to use there.
	NotIn   Place
	Instead string
}

// Place is a set of the places where functions are called.
type Place uint8

// The places.
const (
	Groups       Place = 1 << iota // an aggregate without windows, or with tumbling or sliding ones
	KeyedWindows                   // an aggregate over sessions or count windows
	Frames                         // an OVER window

	// onlyPlanned is the NotIn of the functions that SQL's plans use, and that users cannot call.
	onlyPlanned = Groups | KeyedWindows | Frames
)

// Order says how the order of the rows can affect a result. An accumulator that retracts sums floats exactly and breaks
// ties by value, so only Arrival applies to it.
type Order uint8

// The ways in which order can matter.
const (
	Never    Order = iota
	Rounding       // the order affects the rounding of floats
	Ties           // the order decides which of several equally good rows is chosen
	Arrival        // the order always affects the result
)

// Selects reports whether the order can decide which values a result has, beyond their rounding.
func (o Order) Selects() bool { return o == Ties || o == Arrival }

// Class is a set of types that an argument may have. Its value describes it in errors.
type Class string

// The classes.
const (
	Anything  Class = "any value"
	Condition Class = "a condition"
	Number    Class = "a number"
	Ordered   Class = "a number, a string or a timestamp"
)

// Has reports whether the class has a kind. Every class has vec.Any, whose values are checked row by row.
func (c Class) Has(k vec.Kind) bool {
	switch k {
	case vec.Any:
		return true
	case vec.Bool:
		return c == Anything || c == Condition
	case vec.Int, vec.Float, vec.Decimal:
		return c != Condition
	case vec.String, vec.Time:
		return c == Anything || c == Ordered
	case vec.Null, vec.Bytes, vec.List, vec.Object:
	}
	return c == Anything
}

// Constant names a constant argument: Share, or a number of values or rows.
type Constant string

// Share is the constant that is a fraction of the rows.
const Share Constant = "p"

const maxCount = 1000

// Check returns the canonical text of a number, which is part of schemas. integer says whether it was written as one.
// If the number is not valid for the constant, need describes those that are.
func (c Constant) Check(x float64, integer bool) (text, need string) {
	switch {
	case c == Share && !(x > 0 && x <= 1):
		return "", "a number above 0 and up to 1"
	case c != Share && (!integer || x < 1 || x > maxCount):
		return "", fmt.Sprintf("a number from 1 to %d", maxCount)
	}
	return strconv.FormatFloat(x, 'g', -1, 64), ""
}

// Arity returns how many arguments a call may have, including the constant.
func (f *Func) Arity() (least, most int) {
	most = len(f.Takes)
	if f.Constant != "" {
		most++
	}
	if f.Optional {
		return most - 1, most
	}
	return most, most
}

// Mismatch returns the index of the first argument that is not of its class in Takes, or -1. args excludes the constant.
func (f *Func) Mismatch(args ...types.Type) int {
	for i, t := range args {
		if !f.Takes[i].Has(t.Kind) {
			return i
		}
	}
	return -1
}

// Result returns the type of the result for arguments without a Mismatch.
func (f *Func) Result(args ...types.Type) types.Type {
	if f.result == nil {
		return args[0]
	}
	return f.result(args)
}

// Exact reports whether, for a kind of first argument, the result depends neither on the order of the rows nor on how
// partial results are grouped for merging.
func (f *Func) Exact(arg vec.Kind) bool {
	return f.Order == Never || f.Order == Rounding && (arg == vec.Int || arg == vec.Decimal)
}

// In reports whether the function is available in a place.
func (f *Func) In(p Place) bool { return f.NotIn&p == 0 }

// Call is a function with what its accumulator needs to know of the arguments.
type Call struct {
	*Func
	Type  string // the type of the first argument, as state.Column names it
	Param string // the constant argument, if there is one
	Args  int    // the number of arguments that are computed for each row
	// KeepsAll makes a function that Folds keep all its values instead, so that it retracts. If the order of the rows
	// matters, its second argument is then the row's position.
	KeepsAll bool
}

// Retracts reports whether the call takes rows back. Otherwise it sees every insert and ignores retractions.
func (c Call) Retracts() bool { return !c.Folds || c.KeepsAll }

// Retracting returns the call in a form that Retracts.
func (c Call) Retracting() Call {
	c.KeepsAll = c.Folds
	return c
}

// NeedsPosition reports whether the caller must add the position of each row as a second argument.
func (c Call) NeedsPosition() bool { return c.KeepsAll && c.Order == Arrival && c.Args == 1 }

// QuantileRank returns the position, from 1, of the p-quantile among n sorted numbers. That is p·n rounded up, with p
// read as it is written, so that 0.1 is a tenth.
func QuantileRank(p float64, n int64) int64 {
	d, err := decimal.FromFloat(p)
	if err == nil {
		d, err = d.Mul(decimal.FromInt(n))
	}
	if err == nil {
		d, err = d.Ceil()
	}
	rank, ok := d.Int64()
	if err != nil || !ok {
		panic(fmt.Sprintf("aggfunc: quantile %v of %d numbers: %v", p, n, err))
	}
	return max(rank, 1)
}

var all []*Func

func define(f Func) *Func {
	all = append(all, &f)
	return &f
}

// Available returns the functions that are available in a place, by name.
func Available(p Place) map[string]*Func {
	byName := map[string]*Func{}
	for _, f := range all {
		if f.In(p) {
			byName[f.Name] = f
		}
	}
	return byName
}

// Named returns the function with the given name, or nil.
func Named(name string) *Func {
	if i := slices.IndexFunc(all, func(f *Func) bool { return f.Name == name }); i >= 0 {
		return all[i]
	}
	return nil
}

// OfColumn returns the function whose results a column of a state holds, or nil if the column names no function that is
// available in Groups.
func OfColumn(c state.Column) *Func {
	name, _, _ := strings.Cut(c.Agg, "(")
	if f := Named(name); f != nil && f.In(Groups) {
		return f
	}
	return nil
}

// HoldsLongList reports whether a column of a state holds the results of a function with a LongList.
func HoldsLongList(c state.Column) bool {
	f := OfColumn(c)
	return f != nil && f.LongList
}
