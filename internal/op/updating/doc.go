// Package updating holds the [Retractor], which keeps a copy of the rows that an operator has received from updating
// streams. The rows of such a stream can be replaced and deleted.
//
// Most operators need no copy: the producer of the stream emits its old row, and the same steps turn it into the
// retractions (plan.Exchange.Retract). That fails if the steps depend on more than the row, or have changed since.
//
// For those cases every row has an identity, such as the key of an aggregate. The producer emits the new row of each
// identity that a batch changes, or nil if the row is deleted. The Retractor stores, by identity, the rows that the
// operator has received, and turns "this identity now has these rows" into retractions and inserts. What is retracted
// is therefore always what was inserted, and a row that was rejected or that predates the operator is never retracted.
// Rows of append-only streams bypass it.
//
//	producer -> steps -> Retractor (by identity) -> aggregate, top-N, OVER or join (by key) -> steps -> ...
//
// # Stored layout
//
// A value of a Retractor is the result of AppendFinal, if the identity is final, and that of AppendKeyed for each row.
// A row on which the steps have failed is stored as AppendFailure has it.
// After a migration a value can also be that of Resend.
package updating
