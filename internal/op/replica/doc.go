// Package replica keeps a copy of a database's table, from the records of a plan.Received source.
//
// Those records are in the database's order, and none is repeated. So the table stores nothing but its rows, unlike one
// of package cdc. A batch can empty and fill the table. The rows that end up as they were are neither written nor
// emitted, which makes a resync cost later operators only the differences.
//
// # Exchanges
//
// The source's task sends each change to the shard of its key, with its turn: a number that gives its order among the
// changes of the batch. One more exchange precedes that of the table.
//
//   - For a table with a key, it fetches the values that a row takes along to a new key, if the database has not sent
//     them again. It has no work in other batches.
//   - For a table without a key, it adds up the changes of equal rows, and numbers their copies.
//
// # Stored layout
//
// The state TABLE.load has one row, with an empty key. It lists the columns with which the table was last copied.
// While the table is suspended, the body of the record that has suspended it follows.
//
// Under fail_view, the keys and rows of the table can have unfit values: see Table.KeepsUnfit.
package replica
