package lake

import (
	"bytes"
	"errors"
	"iter"
	"strings"

	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/format/parquetrow"
)

// Append writes rows, which are JSON objects, to data files. A row needs to be valid only until the next one.
//
// The first few partitions get their rows directly. The rows of all others are sorted on disk, and written one partition
// at a time.
func (c *Change) Append(b *Binding, rows iter.Seq2[[]byte, error]) error {
	partitioner, err := c.table.newPartitioner(b.stored)
	if err != nil {
		return err
	}
	a := &appender{change: c, binding: b, doc: parquetrow.NewDocument(b.Fields), partitioner: partitioner, later: c.space.NewSorter()}
	a.maxOpen = maxOpenFiles(c.memory/2, len(b.stored), c.table.dataDir())
	defer a.abandon()
	for doc, err := range rows {
		if err != nil {
			return err
		}
		if err := a.add(doc); err != nil {
			return err
		}
	}
	a.isDraining = true
	sorted := a.later.Drain()
	for sorted.Next() {
		if err := a.add(sorted.Value); err != nil {
			return err
		}
	}
	if err := errors.Join(sorted.Err(), c.space.Err()); err != nil {
		return err
	}
	return a.finish()
}

// maxOpenFiles returns how many files in a directory can be written at once with some memory, but at least one.
func maxOpenFiles(memory int64, columns int, dir string) int {
	const bytesPerColumn, bytesPerUpload, limit = 512 << 10, 40 << 20, 16
	bytesPerFile := int64(columns) * bytesPerColumn
	if strings.Contains(dir, "://") && !strings.HasPrefix(dir, "file:") {
		bytesPerFile += bytesPerUpload
	}
	return int(min(max(memory/bytesPerFile, 1), limit))
}

type appender struct {
	change      *Change
	binding     *Binding
	doc         *parquetrow.Document
	partitioner *partitioner
	open        []openPartition
	maxOpen     int
	later       *spill.Sorter // the rows of partitions that are not open
	isDraining  bool          // the rows now come from later, one partition after the other
}

type openPartition struct {
	key []byte
	*fileWriter
}

func (a *appender) add(doc []byte) error {
	row, err := a.doc.Row(doc)
	if err != nil {
		return a.change.table.badRow(err)
	}
	row = append(row, a.binding.defaults...)
	key, err := a.partitioner.keyOf(row)
	if err != nil {
		return err
	}
	for _, p := range a.open {
		if bytes.Equal(p.key, key) {
			return p.write(row)
		}
	}
	switch {
	case a.isDraining:
		if err := a.finish(); err != nil {
			return err
		}
	case len(a.open) == a.maxOpen:
		a.later.Add(0, spill.Entry{Key: key, Value: doc})
		return nil
	}
	return a.begin(key, row)
}

// begin opens the partition of a row, and writes the row.
func (a *appender) begin(key []byte, row parquet.Row) error {
	partition, err := a.partitioner.partitionOf(row)
	if err != nil {
		return err
	}
	w := &fileWriter{into: a.change.newData, fields: a.binding.stored, partition: partition}
	a.open = append(a.open, openPartition{bytes.Clone(key), w})
	for _, p := range a.open {
		p.rowGroupBytes = a.change.rowGroupBytes() / int64(len(a.open))
	}
	return w.write(row)
}

func (a *appender) finish() error {
	for _, p := range a.open {
		if err := p.finish(); err != nil {
			return err
		}
	}
	a.open = nil
	return nil
}

func (a *appender) abandon() {
	for _, p := range a.open {
		p.abandon()
	}
}

// badRow returns the error for a row that cannot be converted. The target has checked the rows when it encoded them, but
// did not know which of the table's columns are required.
func (t *Table) badRow(err error) error {
	if errors.Is(err, parquetrow.ErrRequired) {
		return t.Refusal("make that column optional (ALTER COLUMN ... DROP NOT NULL)", "cannot hold a row: %w", err)
	}
	return batch.NewError(batch.Permanent, batch.CodeBadRecord, "iceberg", err, "")
}
