// Package fill computes states from stored rows, while batches continue to change those rows.
//
// A fill works in rounds. The first reads all rows of a snapshot. Each later one takes another snapshot, retracts the old
// row of each key that has changed in between, and inserts the new one. After a round, the results belong to the txid of
// its snapshot. [CatchUp] repeats rounds until one is short enough for the batches to wait for the last.
//
// Results go to a staged store (pebblestate.OpenStaged), which can be the input of a further step:
//
//   - [Tables] stores the copies of a database's tables.
//   - [Operators] runs rows through the operators of a plan.
//   - [Mapping] converts each row of a state, as for an index.
//
// Package migrate chooses the steps, and switches the store to their results.
package fill
