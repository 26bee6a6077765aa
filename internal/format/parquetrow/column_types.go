package parquetrow

import (
	"io"

	"github.com/parquet-go/parquet-go"
)

// ColumnTypes returns the type of each column of a file, or of its elements. It reads only the first bytes
// and the footer, and returns nothing if they are invalid or cannot be read.
func ColumnTypes(file io.ReaderAt, size int64) (types map[string]string, creator string) {
	f, err := parquet.OpenFile(file, size, parquet.SkipPageIndex(true), parquet.SkipBloomFilters(true))
	if err != nil {
		return nil, ""
	}
	types = map[string]string{}
	for _, names := range f.Schema().Columns() {
		column, _ := f.Schema().Lookup(names...)
		types[names[0]] = column.Node.Type().String()
	}
	return types, f.Metadata().CreatedBy
}
