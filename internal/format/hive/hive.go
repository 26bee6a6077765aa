// Package hive knows the layout of the directories that Hive, Spark, DuckDB and the file sink write: the partition
// columns in their names, and the entries that hold no committed data.
package hive

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/names"
)

// Null is the value of a partition column that stands for null.
const Null = "__HIVE_DEFAULT_PARTITION__"

// Column is a directory NAME=VALUE, which gives a column one value for all files below it.
type Column struct {
	Name, Value string
}

// IsNull reports whether the value is null. text says whether the column holds text. Some versions of DuckDB write null
// as NULL, which other writers mean as text.
func (c *Column) IsNull(text bool) bool {
	return c.Value == Null || !text && (c.Value == "NULL" || c.Value == "")
}

// Explain adds the directory to the error for a value that does not fit its column. It returns nil for nil.
func (c *Column) Explain(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("directory %s=%s: %w", c.Name, c.Value, err)
}

// Columns are the partition columns of a file, the outermost first.
type Columns []Column

// ColumnsOf returns the partition columns in the path of a file, which is written with slashes.
func ColumnsOf(file string) (all Columns) {
	for dir := range strings.SplitSeq(path.Dir(file), "/") {
		if name, value, ok := strings.Cut(dir, "="); ok && name != "" {
			all = append(all, Column{unescape(name), unescape(value)})
		}
	}
	return all
}

// Find returns the innermost column with a name, or nil. As in Hive, case does not matter. Failing that, a name with
// the same words matches.
func (all Columns) Find(name string) *Column {
	for _, matches := range []func(a, b string) bool{strings.EqualFold, names.Similar} {
		for i, c := range slices.Backward(all) {
			if matches(c.Name, name) {
				return &all[i]
			}
		}
	}
	return nil
}

// Has reports whether there is a column with a name.
func (all Columns) Has(name string) bool { return all.Find(name) != nil }

// unescape replaces each %XX with its byte. Unlike in a URL, any other percent sign is text.
func unescape(s string) string {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		c := s[i]
		if c == '%' && i+2 < len(s) {
			if n, err := strconv.ParseUint(s[i+1:i+3], 16, 8); err == nil {
				c = byte(n)
				i += 2
			}
		}
		b.WriteByte(c)
	}
	return b.String()
}

// Decoder is implemented by the decoders in Go that read partition columns.
type Decoder interface {
	// SetPartitionColumns announces the columns of the next file. A call of Begin follows.
	SetPartitionColumns(Columns)
}

// Announce passes the columns of the next file to a decoder, if it is a Decoder.
func Announce(decoder any, columns Columns) {
	if d, ok := decoder.(Decoder); ok {
		d.SetPartitionColumns(columns)
	}
}
