// Package edits tests that an edit loses no history on any route: a reload, a migration or a start that is killed, a
// standby and a cluster. It edits a pipeline over Kafka at random while its input expires, and compares the results with
// a model that applies each version from its txid. Package losses tests the edits that can lose something.
package edits
