package hive

import (
	"slices"
	"strings"
)

// Output describes the files of a sink. A target of the Go API embeds it. It has no exported members, so it adds
// nothing to that API.
type Output struct {
	dir     string
	columns []string
	folder  string
}

// OutputOf returns the Output of a sink that writes some columns to a directory or to the URL of a bucket.
func OutputOf(dir string, columns []string) Output { return Output{dir: dir, columns: columns} }

// InFolders returns o for a sink that writes to subdirectories like the given one.
func InFolders(o Output, example string) Output {
	o.folder = example
	return o
}

func (o Output) hiveOutput() Output { return o }

// Shadowed returns the sorted columns of a sink that have the name of one of its directories NAME=VALUE. Hive, Spark and
// DuckDB give such a column the value of the directory. It returns nil unless the target is or embeds an Output.
func Shadowed(target any) (columns []string) {
	embeds, ok := target.(interface{ hiveOutput() Output })
	if !ok {
		return nil
	}
	o := embeds.hiveOutput()
	dir := strings.ReplaceAll(o.dir, `\`, "/")
	if strings.Contains(dir, "://") {
		dir, _, _ = strings.Cut(dir, "?")
	}
	partitions := ColumnsOf(dir + "/" + o.folder + "/file")
	columns = []string{}
	for _, name := range o.columns {
		if partitions.Has(name) {
			columns = append(columns, name)
		}
	}
	slices.Sort(columns)
	return slices.Compact(columns)
}

// RemedyShadowed is the remedy for a column that Shadowed returns.
const RemedyShadowed = "give the column another name, or leave it out"

// DescribeShadowed says what happens to a column that Shadowed returns.
func DescribeShadowed(sink, column string) string {
	return "sink " + sink + " writes the column " + column + " to a directory " + strings.ToLower(column) +
		"=…, and readers such as Hive, Spark and DuckDB replace the column's values with that of the directory"
}
