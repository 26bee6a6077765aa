// Package align chooses ranges that end at the commits of a source database, so that a batch has each of its
// transactions whole or not at all.
//
// A [Group] reads ahead in the transaction topic and in the topics of change events. The record that ends a transaction
// counts its events by table. Once all events of the tables that the pipeline reads have been seen, and nothing of
// another open transaction precedes them in their partitions, the transaction joins the batch. Transactions join in the
// order of the transaction topic.
//
// Any other record is called free. It joins a batch as soon as it is the first in its partition. Such records are a
// snapshot's rows, tombstones, records that cannot be decoded, and duplicates of records that have been applied.
//
// Only the choice of ranges depends on this package. The ledger records them, so a replay does not use it.
package align
