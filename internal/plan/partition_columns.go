package plan

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/hive"
)

// PartitionColumnsRead is in the stored definition of a source that reads the columns which a file lacks from the
// directories NAME=VALUE in its path. The plan's text does not show it.
var PartitionColumnsRead = Setting{Name: "partition columns", Value: "read", Optional: true}

// PartitionColumnsHeader marks the first record of a static table's file that has partition columns. A stored version of
// the table has no semantics version, so this keeps the meaning of those that earlier releases have stored.
const PartitionColumnsHeader = "partition-columns"

// PartitionColumnsOf returns the partition columns of a static table's file.
func PartitionColumnsOf(part *StaticPart) hive.Columns {
	records := part.Chunk.Records
	isMark := func(h batch.Header) bool { return h.Key == PartitionColumnsHeader }
	if len(records) > 0 && !slices.ContainsFunc(records[0].Headers, isMark) {
		return nil
	}
	return hive.ColumnsOf(part.Partition.Topic)
}
