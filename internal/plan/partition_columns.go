package plan

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/hive"
)

// Since semantics version 6, a column that a file lacks is read from a directory NAME=VALUE in its path. A source that
// has left nulls in a store instead keeps reading nulls, until a migration rebuilds the states that it feeds.

// PartitionColumns names that correction.
const PartitionColumns = "partition-columns"

// PartitionColumnsRead is in the stored definition of a source that has the correction. The plan's text does not show it.
var PartitionColumnsRead = Setting{Name: "partition columns", Value: "read", Optional: true}

// IgnoredPartitionColumns returns the name by which Choices.Outdated lists a source that lacks the correction.
func IgnoredPartitionColumns(source string) string { return "partition columns of " + source }

// ReadsPartitionColumns reports whether the tasks of a source get TaskContext.PartitionColumns in new batches.
func (p *Plan) ReadsPartitionColumns(s *Source) bool {
	return s.Partitioned && !slices.Contains(p.Choices.Outdated, IgnoredPartitionColumns(s.ID))
}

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
