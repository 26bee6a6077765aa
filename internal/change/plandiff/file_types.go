package plandiff

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/client/sinkport"
)

// compareFileTypes adds a difference for each sink whose later files would have other types than the earlier ones
// in their directory.
func (r *resolver) compareFileTypes() {
	for _, name := range slices.Sorted(maps.Keys(r.is.SinkForms)) {
		was, existed := r.was.SinkForms[name]
		is := r.is.SinkForms[name]
		option := retypingOption(was, is)
		moved := was.Dir != "" && is.Dir != "" && was.Dir != is.Dir
		if !existed || moved || option == "" {
			continue
		}
		r.out.Differences = append(r.out.Differences, Difference{
			Kind: Sink, Name: name, Need: Accept, Aspect: "its option " + option + " has changed",
			Means: "the files that it has written will keep their types, and readers may misread the mixture; " +
				"to avoid that, give the sink a new name and a new directory",
		})
	}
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
