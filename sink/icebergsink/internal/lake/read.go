package lake

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/internal/client/catalogs"
	"github.com/tridentd/tridentd/internal/format/parquetrow"
)

// readBufferBytes returns the size of each column's buffer. Large ones save requests to a bucket.
func readBufferBytes(columns int) int64 {
	const total, smallest, largest = 4 << 20, 4 << 10, 512 << 10
	return int64(min(max(total/max(columns, 1), smallest), largest))
}

// read calls take with some fields of each row of a file, deleted or not. accept may refuse the file by the IDs of its
// columns. The error for a file that retrying will not help with wraps parquetrow.ErrUnreadable.
func (t *Table) read(ctx context.Context, e *entry, fields []parquetrow.Field, accept func(ids []int) error,
	take func(position int64, row parquet.Row) error,
) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("file %s: %w", e.location, err)
		}
	}()
	if e.format != iceberg.ParquetFile {
		return fmt.Errorf("%w: its format is %s", parquetrow.ErrUnreadable, e.format)
	}
	storage := &catalogs.Watched{IO: t.fs}
	file, err := storage.Open(e.location)
	if err != nil {
		return classify(storage, err)
	}
	defer file.Close() //nolint:errcheck // it only reads
	r, err := parquetrow.NewReader(file, e.size, readBufferBytes(len(fields)))
	if err != nil {
		return classify(storage, err)
	}
	if err := accept(r.IDs()); err != nil {
		return err
	}
	const rowsPerCheck = 1 << 12
	var position int64
	var stopped error // why the caller wants no more rows
	err = r.Rows(fields, func(row parquet.Row) error {
		stopped = take(position, row)
		if stopped == nil && position%rowsPerCheck == 0 {
			stopped = ctx.Err()
		}
		position++
		return stopped
	})
	if err == nil && position != e.rows {
		err = fmt.Errorf("it has %d rows, but its manifest says %d", position, e.rows)
	}
	return cmp.Or(stopped, classify(storage, err))
}

// coverage says whether a read may leave out columns of a file.
type coverage bool

const (
	someColumns coverage = false
	allColumns  coverage = true // the fields must include each column of the file that the table still has
)

// readData is read for a data file.
func (t *Table) readData(ctx context.Context, f *dataFile, fields []parquetrow.Field, wanted coverage,
	take func(position int64, row parquet.Row) error,
) error {
	spec, err := t.specByID(f.partition.spec)
	if err != nil {
		return err
	}
	accept := func(ids []int) error {
		for _, column := range t.current.Schema().Fields() {
			isStored := slices.Contains(ids, column.ID)
			isRead := slices.ContainsFunc(fields, func(f parquetrow.Field) bool { return f.ID == column.ID })
			switch {
			case isStored && !isRead && wanted == allColumns:
				return fmt.Errorf("%w: column %s has the type %s", parquetrow.ErrUnreadable, column.Name, column.Type)
			case !isStored && (isRead || wanted == allColumns) && isImplied(column, spec, f.partition):
				return fmt.Errorf("%w: it does not store the values of the column %s", parquetrow.ErrUnreadable, column.Name)
			}
		}
		return nil
	}
	return t.read(ctx, f.entry, fields, accept, take)
}

// isImplied reports whether readers see something other than null in a column that a file lacks.
func isImplied(column iceberg.NestedField, spec *iceberg.PartitionSpec, p partition) bool {
	return column.Required || column.InitialDefault != nil ||
		slices.ContainsFunc(spec.FieldsBySourceID(column.ID), func(f iceberg.PartitionField) bool { return p.values[f.FieldID] != nil })
}
