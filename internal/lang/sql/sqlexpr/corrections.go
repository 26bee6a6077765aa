package sqlexpr

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// A store knows a query by a digest of its bound tree, so a correction that changes the tree hides the query from the
// stores that have it. A Binder can therefore also bind without the corrections, which gives the digest of those stores.

// The corrections, by their names in docs/internals/format.md.
const (
	// CompositeFields makes JSON, IS NULL and unnest see the fields of a composite value, and not only its text.
	CompositeFields = "composite-fields"
	// FloatOverflow makes a sum, mean or variance of finite floats fail if it overflows.
	FloatOverflow = "float-overflow"
	// GroupingAliases makes equal results of a SELECT separate keys of its grouping sets.
	GroupingAliases = "grouping-aliases"
	// HstoreJSON makes the functions that build JSON convert an hstore to an object.
	HstoreJSON = "hstore-json"
	// ICUCase gives lower, upper, initcap, ILIKE, citext and regular expressions the rules of ICU under its collations.
	ICUCase = sqlfunc.ICUCase
	// InfiniteCount makes count(extract(...)) evaluate its argument, which can fail for an infinite time.
	InfiniteCount = "infinite-count"
	// JSONBZero makes a cast from text to jsonb fail for the escape \u0000.
	JSONBZero = "jsonb-zero"
	// NumericScale makes a view store the scale of a number that has one of several declared scales.
	NumericScale = "numeric-scale"
	// Overloads lets a declared function, or || of hstore, take a call that fits it better than a built-in one.
	Overloads = "overloads"
	// ParsedCasts makes a cast from text to hstore or a composite type check the text, and spell it as PostgreSQL does.
	ParsedCasts = "parsed-casts"
)

// ZeroOffsets binds the bounds 0 PRECEDING and 0 FOLLOWING of a frame as CURRENT ROW. It changes the tree as a correction
// does, but only the cost of a query. So a store that lacks it is not out of date.
const ZeroOffsets = "zero-offsets"

// NeedlessTies keeps a generated column that cannot be computed from breaking ties which its table's key has broken
// already. Like ZeroOffsets, it changes no result.
const NeedlessTies = "needless-ties"

// ChangesResults reports whether a store that lacks a correction is out of date.
func ChangesResults(correction string) bool {
	return correction != ZeroOffsets && correction != NeedlessTies
}

// ChangeOnlyCosts reports whether there are some corrections, and none of them changes results.
func ChangeOnlyCosts(corrections []string) bool {
	return len(corrections) > 0 && !slices.ContainsFunc(corrections, ChangesResults)
}

// CorrectionsByRelease lists the corrections that each release has added, beginning with the newest release.
var CorrectionsByRelease = [][]string{
	{NeedlessTies, ZeroOffsets},
	{ICUCase},
	{CompositeFields, HstoreJSON, NumericScale, Overloads, ParsedCasts},
	{FloatOverflow, GroupingAliases, InfiniteCount, JSONBZero},
}

// Corrects is called where a correction changes what is bound. It reports whether the Binder applies it.
func (b *Binder) Corrects(name string) bool {
	if slices.Contains(b.lacks, name) {
		return false
	}
	if !slices.Contains(b.corrections, name) {
		b.corrections = append(b.corrections, name)
	}
	return true
}

// CorrectedLocale returns the Locale for a call, to which only the Binder's corrections apply.
func (b *Binder) CorrectedLocale() sqlfunc.Locale {
	l := b.Locale
	l.Corrector = b
	return l
}

// Corrections returns the names of the corrections that have been applied so far, sorted.
func (b *Binder) Corrections() []string { return slices.Sorted(slices.Values(b.corrections)) }

// Include notes the Corrections and the OrdersText of a view that another Binder has bound.
func (b *Binder) Include(corrections []string, ordersText bool) {
	for _, name := range corrections {
		b.Corrects(name)
	}
	b.ordersText = b.ordersText || ordersText
}

// WithoutCorrections returns a new Binder for the same file that does not apply the named corrections.
func (b *Binder) WithoutCorrections(names []string) *Binder {
	return &Binder{
		File: b.File, Functions: b.Functions, Locale: b.Locale, Types: b.Types, Routines: b.Routines, Overrides: b.Overrides,
		lacks: names,
	}
}
