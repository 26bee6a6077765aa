package icebergsource

import (
	"maps"
	"reflect"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
)

// A file that was added from a Hive table lacks the columns by which it is partitioned. Their values are in its manifest.
// The library would return nulls, so each file is scanned under a schema that has those values as defaults.

// partitionValues returns the values that a file's partition gives to some of the columns that are read, by column ID.
func partitionValues(m table.Metadata, f table.FileScanTask, format *rowFormat) map[int]any {
	spec := m.PartitionSpecByID(int(f.File.SpecID()))
	if spec == nil {
		return nil
	}
	values := map[int]any{}
	for _, field := range spec.Fields() {
		_, isIdentity := field.Transform.(iceberg.IdentityTransform)
		_, isInFile := f.File.ValueCounts()[field.SourceID()] // a writer may also leave out the counts
		if isIdentity && !isInFile && format.ids[field.SourceID()] {
			values[field.SourceID()] = f.File.Partition()[field.FieldID]
		}
	}
	return values
}

// samePartition returns the first files that have the same partitionValues, and those values.
func samePartition(m table.Metadata, files []table.FileScanTask, format *rowFormat) ([]table.FileScanTask, map[int]any) {
	values := partitionValues(m, files[0], format)
	n := 1
	for n < len(files) && maps.EqualFunc(values, partitionValues(m, files[n], format), reflect.DeepEqual) {
		n++
	}
	return files[:n], values
}

// withDefaults returns a schema in which some columns have other values for the files that lack them.
func withDefaults(schema *iceberg.Schema, values map[int]any) *iceberg.Schema {
	fields := schema.Fields()
	for i, f := range fields {
		if value, isSet := values[f.ID]; isSet {
			fields[i].InitialDefault = value
		}
	}
	return iceberg.NewSchema(schema.ID, fields...)
}
