package filesink

import (
	"bytes"
	"errors"
	"io"
	"strconv"
	"testing"

	"github.com/tridentd/tridentd/internal/format/parquetrow"
	"github.com/tridentd/tridentd/sink"
)

func TestTheTypesOfAFileNeedOnlyItsFooter(t *testing.T) {
	var file bytes.Buffer
	rows, err := newParquetRows(&file, &Format{Form: FormParquet, Columns: []Column{{Name: "n", Type: TypeInt}}})
	if err != nil {
		t.Fatal(err)
	}
	for i := range 20_000 {
		err = errors.Join(err, rows.add(&sink.Record{Value: []byte(`{"n":` + strconv.Itoa(i*i) + `}`)}))
	}
	if err := errors.Join(err, rows.end()); err != nil {
		t.Fatal(err)
	}
	size := int64(file.Len())
	var read int64
	parts := &fileParts{open: func(offset, length int64) (io.ReadCloser, error) {
		read += length
		return io.NopCloser(bytes.NewReader(file.Bytes()[offset:])), nil
	}}
	types, _ := parquetrow.ColumnTypes(parts, size)
	if types["n"] == "" || parts.err != nil || read > size/10 {
		t.Errorf("got %v and %v after reading %d of %d bytes", types, parts.err, read, size)
	}
}
