package plandiff

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/client/sinkport"
)

// compareFileTypes adds a difference for each sink whose later files would have other types than the earlier ones
// in their directory.
func (r *resolver) compareFileTypes() {
	for _, name := range slices.Sorted(maps.Keys(r.is.SinkForms)) {
		aspect := r.retypingOfFiles(name)
		if aspect == "" {
			continue
		}
		r.out.Differences = append(r.out.Differences, Difference{
			Kind: Sink, Name: name, Need: Accept, Aspect: aspect,
			Means: "the files that it has written will keep their types, and readers may misread the mixture; " +
				"to avoid that, give the sink a new name and a new directory",
		})
	}
}

// retypingOfFiles says how the types that a sink writes differ from those in its directory, or returns "".
func (r *resolver) retypingOfFiles(sink string) string {
	was, existed := r.was.SinkForms[sink]
	is := r.is.SinkForms[sink]
	moved := was.Dir != "" && is.Dir != "" && was.Dir != is.Dir
	if existed && !moved {
		if option := retypingOption(was, is); option != "" {
			return "its option " + option + " has changed"
		}
		return retypedColumn(was, is)
	}
	for _, name := range slices.Sorted(maps.Keys(r.was.SinkForms)) {
		other := r.was.SinkForms[name]
		if aspect := retypedColumn(other, is); aspect != "" && other.Dir == is.Dir {
			return aspect
		}
	}
	return ""
}

// retypedColumn describes a column that has another type in Parquet, or returns "".
func retypedColumn(was, is sinkport.Form) string {
	for _, column := range slices.Sorted(maps.Keys(is.ParquetColumns)) {
		now := is.ParquetColumns[column]
		if former, existed := was.ParquetColumns[column]; existed && former != now {
			return fmt.Sprintf("its column %s was %s in Parquet, and is now %s", column, former, now)
		}
	}
	return ""
}

// retypingOption names an option whose change gives columns in Parquet another type, or returns "".
func retypingOption(was, is sinkport.Form) string {
	if was.SQLTypes != is.SQLTypes {
		return "sql_types"
	}
	for _, option := range slices.Sorted(maps.Keys(is.Parquet)) {
		if former, applied := was.Parquet[option]; applied && former != is.Parquet[option] {
			return option
		}
	}
	return ""
}
