// Package edits tests that an edit loses no history. It edits a pipeline over Kafka at random while its input expires,
// and compares the results with a model that applies each version from its txid.
package edits
