// Package updating holds the operators of updating streams, whose rows can be replaced and deleted.
//
// Every row of an updating stream has an identity, such as the key of an aggregate. The operator that produces the
// stream emits the new row of each identity that a batch changes, or nil if the row is deleted. Steps such as filters,
// lookups and flat_map see only the new rows.
//
// In front of each operator that needs retractions stands a [Retractor]. It stores, by identity, the rows that the
// operator has received, and turns "this identity now has these rows" into retractions and inserts. What is retracted is
// therefore always what was inserted, whatever the steps in between depend on, and a row that was rejected or that
// predates the operator is never retracted. Rows of append-only streams bypass it.
//
//	producer -> steps -> Retractor (by identity) -> Aggregate, topn.Operator, Over or Join (by key) -> steps -> ...
//
// Operators keep the rows of a key in trees (package btree), so their cost follows the size of a change, not of the key.
// [join.AppendOnly] and [aggregate.Seen] never remove a single row, and need no trees.
package updating
