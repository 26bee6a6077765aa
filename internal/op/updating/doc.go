// Package updating holds what the operators of updating streams share: the encoding of changes, the [Retractor], and
// ordered sets of rows. The rows of an updating stream can be replaced and deleted.
//
// Every row has an identity, such as the key of an aggregate. The operator that produces the stream emits the new row
// of each identity that a batch changes, or nil if the row is deleted. Steps such as filters, lookups and flat_map see
// only the new rows.
//
// In front of each operator that needs retractions stands a Retractor. It stores, by identity, the rows that the
// operator has received, and turns "this identity now has these rows" into retractions and inserts. What is retracted
// is therefore always what was inserted, whatever the steps in between depend on, and a row that was rejected or that
// predates the operator is never retracted. Rows of append-only streams bypass it.
//
//	producer -> steps -> Retractor (by identity) -> aggregate, top-N, OVER or join (by key) -> steps -> ...
//
// # Stored layout
//
// A value of a Retractor is the result of AppendFinal, if the identity is final, and that of AppendKeyed for each row.
// A [Multiset] is a tree that maps each row to a uvarint, its number of occurrences.
package updating
