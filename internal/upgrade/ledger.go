package upgrade

import "github.com/tridentd/tridentd/txstate"

// This file answers what the engine must know about the ledger entries of earlier releases. All batches are computed
// under today's rules, whatever their version.

// IsEarlier reports whether a version is that of an earlier release. As in txstate.Entry, zero stands for the current
// version.
func IsEarlier(version txstate.Semantics) bool { return predates(version, txstate.CurrentSemantics) }

func predates(version, other txstate.Semantics) bool { return version != 0 && version < other }

// HasComparableDigests reports whether the entries of a version digest states and sinks as today's do. Those of
// versions 1 and 2 use other formulas, and also cover the private rows of operators that no longer exist. Only their
// input and their counts can be compared.
func HasComparableDigests(version txstate.Semantics) bool {
	return !predates(version, txstate.Semantics3)
}

// AllowedTopicLoops reports whether a source with a pattern could join a topic that its own pipeline writes to.
func AllowedTopicLoops(version txstate.Semantics) bool { return predates(version, txstate.Semantics8) }

// IdleTablesHeldLookups reports whether an idle table held back the rows of its as-of lookups, so that they may never
// have been released.
func IdleTablesHeldLookups(version txstate.Semantics) bool {
	return predates(version, txstate.Semantics8)
}

// IgnoredColumnsOfFiles reports whether Parquet or Avro files with different columns could be read in any order.
func IgnoredColumnsOfFiles(version txstate.Semantics) bool {
	return predates(version, txstate.Semantics11)
}

// IgnoredOrderOfFiles reports whether files were read concurrently even if a result depended on their order.
func IgnoredOrderOfFiles(version txstate.Semantics) bool {
	return predates(version, txstate.Semantics10)
}
