package lake

import (
	"cmp"
	"io"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/internal/format/parquetrow"
)

// fileWriter writes rows of one partition to Parquet files, and adds those to manifests. It begins a file at its first
// row.
type fileWriter struct {
	into      *manifestSet
	fields    []parquetrow.Field
	partition partition
	// target is the data file whose rows are deleted, or empty if this writes data files.
	target string
	// rowGroupBytes limits the memory of a row group.
	rowGroupBytes int64

	// The open file.
	location   string
	out        *countingFile
	rows       *parquetrow.Writer
	count      int64
	statistics []columnStatistics
	maxBytes   int64
	unchecked  int // about how many bytes have been added since the sizes were checked
}

// countingFile counts the bytes that are written.
type countingFile struct {
	io.WriteCloser
	size int64
}

func (f *countingFile) Write(b []byte) (int, error) {
	n, err := f.WriteCloser.Write(b)
	f.size += int64(n)
	return n, err
}

func (w *fileWriter) begin() error {
	c := w.into.change
	w.location = c.newLocation(c.table.dataDir(), ".parquet")
	out, err := c.table.fs.Create(w.location)
	if err != nil {
		return err
	}
	w.out = &countingFile{WriteCloser: out}
	w.rows = parquetrow.NewWriter(w.out, w.fields, c.table.compression())
	w.count = 0
	w.maxBytes = c.table.targetFileBytes()
	w.statistics = c.table.newStatistics(w.fields)
	return nil
}

func (t *Table) compression() string {
	switch codec := t.current.Properties()[table.ParquetCompressionKey]; codec {
	case "uncompressed":
		return "none"
	case "gzip", "snappy":
		return codec
	}
	return "zstd"
}

func (w *fileWriter) write(row parquet.Row) error {
	const checkBytes, valueBytes = 64 << 10, 8
	if w.out == nil {
		if err := w.begin(); err != nil {
			return err
		}
	}
	for _, v := range row {
		w.statistics[v.Column()].add(v)
		w.unchecked += valueBytes
		if v.Kind() == parquet.ByteArray {
			w.unchecked += len(v.ByteArray())
		}
	}
	w.count++
	if err := w.rows.Write(row); err != nil || w.unchecked < checkBytes {
		return err
	}
	w.unchecked = 0
	switch size := w.rows.Size(); {
	case w.out.size >= w.maxBytes && w.target == "":
		return w.finish()
	case size-w.out.size >= w.rowGroupBytes, size >= w.maxBytes && size-w.out.size >= w.maxBytes/8:
		return w.rows.EndRowGroup()
	}
	return nil
}

// finish ends the open file, if there is one.
func (w *fileWriter) finish() error {
	if w.out == nil {
		return nil
	}
	out := w.out
	w.out = nil
	if err := cmp.Or(w.rows.Close(), out.Close()); err != nil {
		return err
	}
	content := iceberg.EntryContentData
	if w.target != "" {
		content = iceberg.EntryContentPosDeletes
	}
	spec, err := w.into.change.table.specByID(w.partition.spec)
	if err != nil {
		return err
	}
	file, err := iceberg.NewDataFileBuilder(*spec, content, w.location, iceberg.ParquetFile, w.partition.values, nil, nil, w.count, out.size)
	if err != nil {
		return err
	}
	describe(file, w.statistics)
	if w.target != "" {
		file.ReferencedDataFile(w.target)
	}
	return w.into.add(file.Build())
}

// abandon releases the open file after a failure.
func (w *fileWriter) abandon() {
	if w.out != nil {
		_ = w.out.Close() // no snapshot will refer to it
		w.out = nil
	}
}
