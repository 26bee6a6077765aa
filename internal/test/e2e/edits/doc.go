// Package edits tests that an edit loses no history on any route: a reload, a migration or a start that is killed, a
// standby and a cluster. It edits a pipeline over Kafka at random while its input expires, and compares the results with
// a model that applies each version from its txid. Package losses tests the edits that can lose something.
//
// The files fill_* edit pipelines whose early input has expired. The files relayout_* edit aggregates and columns after
// the early input has been deleted, and compare the results with a pipeline that has never been edited.
package edits
