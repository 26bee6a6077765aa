package lake

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table/dv"
	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/client/catalogs"
	"github.com/tridentd/tridentd/internal/format/parquetrow"
)

// The columns of a position delete file.
const (
	pathFieldID     = 2147483546
	positionFieldID = 2147483545
)

var positionFields = []parquetrow.Field{
	{Column: parquetrow.Column{Name: "file_path", Type: parquetrow.TypeString}, ID: pathFieldID, Required: true},
	{Column: parquetrow.Column{Name: "pos", Type: parquetrow.TypeInt}, ID: positionFieldID, Required: true},
}

// includes reports whether one list has all files of another.
func includes(all, some []*entry) bool {
	return !slices.ContainsFunc(some, func(e *entry) bool {
		return !slices.ContainsFunc(all, func(other *entry) bool { return other.fileID == e.fileID })
	})
}

func isSameSet(a, b []*entry) bool { return len(a) == len(b) && includes(a, b) }

// setDeletes gives a data file its delete files, and counts its deleted rows.
func (t *Table) setDeletes(ctx context.Context, f *dataFile, deletes []*entry) error {
	switch {
	case isSameSet(f.deletes, deletes):
	case len(deletes) == 1 && (deletes[0].vector != nil || t.owns(deletes[0].location)):
		// Such a file has each position once, so its number of rows is the number that it deletes.
		f.deleted = deletes[0].rows
	default:
		positions, err := t.deletedPositions(ctx, f, deletes)
		if err != nil {
			return err
		}
		f.deleted = positions.Cardinality()
	}
	f.deletes = deletes
	return nil
}

// deletedPositions returns the rows of a data file that some delete files delete. The result must not be modified.
func (t *Table) deletedPositions(ctx context.Context, f *dataFile, deletes []*entry) (*dv.RoaringPositionBitmap, error) {
	const maxCachedBytes = 16 << 20
	t.live.cachedBytes -= f.cachedBytes()
	positions, applied := f.positions, f.positionsFrom
	f.positions, f.positionsFrom = nil, nil
	if positions == nil || !includes(deletes, applied) {
		positions, applied = dv.NewRoaringPositionBitmap(), nil
	}
	for _, d := range deletes {
		if includes(applied, []*entry{d}) {
			continue
		}
		if err := t.readDeletes(ctx, d, f, positions); err != nil {
			return nil, t.explained(err)
		}
	}
	if t.live.cachedBytes < maxCachedBytes && len(deletes) > 0 {
		f.positions, f.positionsFrom = positions, deletes
		t.live.cachedBytes += f.cachedBytes()
	}
	return positions, nil
}

func (f *dataFile) cachedBytes() int64 {
	if f.positions == nil {
		return 0
	}
	return f.bytesOf(f.positions)
}

// bytesOf estimates the memory of some of a file's positions.
func (f *dataFile) bytesOf(positions *dv.RoaringPositionBitmap) int64 {
	const fixed = 256
	return fixed + min(2*positions.Cardinality(), f.rows/8)
}

// readDeletes adds the rows of f that a delete file deletes to positions.
func (t *Table) readDeletes(ctx context.Context, d *entry, f *dataFile, positions *dv.RoaringPositionBitmap) error {
	if d.vector != nil {
		storage := &catalogs.Watched{IO: t.fs}
		vector, err := dv.ReadDV(storage, d.vector)
		if err != nil {
			return fmt.Errorf("file %s: %w", d.location, classify(storage, err))
		}
		positions.Or(vector)
		return nil
	}
	byFile, err := t.readPositions(ctx, d)
	if found := byFile[f.location]; found != nil {
		for position := range found.Positions() {
			if int64(position) < f.rows {
				positions.Set(position)
			}
		}
	}
	return err
}

// positionsByFile is the content of a position delete file, by the location of the data file.
type positionsByFile map[string]*dv.RoaringPositionBitmap

// sharedDeletes caches those delete files of one partition that may each refer to several data files.
type sharedDeletes struct {
	partitionKey string
	byLocation   map[string]positionsByFile
}

// readPositions reads a position delete file. One for several data files is read only once, as long as the calls stay in
// its partition.
func (t *Table) readPositions(ctx context.Context, d *entry) (positionsByFile, error) {
	shared := &t.live.shared
	if byFile, isCached := shared.byLocation[d.location]; isCached {
		return byFile, nil
	}
	accept := func(ids []int) error {
		if !slices.Contains(ids, pathFieldID) || !slices.Contains(ids, positionFieldID) {
			return parquetrow.ErrUnreadable
		}
		return nil
	}
	byFile := positionsByFile{}
	err := t.read(ctx, d, positionFields, accept, func(_ int64, row parquet.Row) error {
		positions := byFile[string(row[0].ByteArray())]
		if positions == nil {
			positions = dv.NewRoaringPositionBitmap()
			byFile[string(row[0].ByteArray())] = positions
		}
		if position := row[1].Int64(); position >= 0 {
			positions.Set(uint64(position))
		}
		return nil
	})
	if err != nil || d.target != "" {
		return byFile, err
	}
	if shared.partitionKey != d.partitionKey {
		*shared = sharedDeletes{d.partitionKey, map[string]positionsByFile{}}
	}
	shared.byLocation[d.location] = byFile
	return byFile, nil
}

// doomedRows collects rows to delete. They may be repeated, or deleted already.
type doomedRows struct {
	sorter *spill.Sorter
	key    []byte
}

func (d *doomedRows) add(file uint32, position uint64) {
	d.key = binary.BigEndian.AppendUint32(d.key[:0], file)
	d.key = binary.BigEndian.AppendUint64(d.key, position)
	d.sorter.Add(0, spill.Entry{Key: d.key})
}

// deleteRows writes the deletions of rows, one data file at a time.
func (r *attempt) deleteRows(ctx context.Context, doomed *doomedRows) error {
	t := r.change.table
	w := &deleteWriter{attempt: r}
	w.vectors = dv.NewDVWriter(t.fs, func(id int32) *iceberg.PartitionSpec { return t.Metadata().PartitionSpecByID(int(id)) })
	rows := doomed.sorter.Drain()
	for more := rows.Next(); more; {
		f := t.index.files[binary.BigEndian.Uint32(rows.Key)]
		before, err := t.deletedPositions(ctx, f, f.deletes)
		if err != nil {
			return err
		}
		fresh := dv.NewRoaringPositionBitmap()
		for ; more && binary.BigEndian.Uint32(rows.Key) == f.number; more = rows.Next() {
			if position := binary.BigEndian.Uint64(rows.Key[4:]); !before.Contains(position) {
				fresh.Set(position)
			}
		}
		if err := w.write(ctx, f, before, fresh); err != nil {
			return err
		}
	}
	if err := cmp.Or(rows.Err(), r.change.space.Err()); err != nil {
		return err
	}
	return w.flushVectors(ctx)
}

// deleteWriter writes position deletes in format version 2, and deletion vectors in version 3.
type deleteWriter struct {
	*attempt
	vectors     *dv.DVWriter
	vectorBytes int64
}

// write deletes further rows of a data file.
func (w *deleteWriter) write(ctx context.Context, f *dataFile, before, fresh *dv.RoaringPositionBitmap) error {
	// A long list of positions is not rewritten at each commit. It gets a few further delete files first.
	const longList, maxDeleteFiles = 1 << 16, 4
	switch fresh.Cardinality() {
	case 0:
		return nil
	case f.liveRows():
		w.removeFile(f)
		return nil
	}
	w.rows += fresh.Cardinality()
	hasVectors := w.change.basis.version >= 3
	if existing := f.ownDeletes(); hasVectors || f.deleted < longList || len(existing) >= maxDeleteFiles {
		fresh.Or(before)
		for _, d := range existing {
			w.removeEntry(d)
		}
	}
	if !hasVectors {
		return w.writePositions(f, fresh)
	}
	w.vectors.Load(f.location, fresh, f.partition.spec, f.partition.values)
	w.vectorBytes += f.bytesOf(fresh)
	if w.vectorBytes < w.change.rowGroupBytes()/4 {
		return nil
	}
	return w.flushVectors(ctx)
}

func (w *deleteWriter) writePositions(f *dataFile, positions *dv.RoaringPositionBitmap) error {
	file := &fileWriter{
		into: &w.manifestSet, fields: positionFields, partition: f.partition, target: f.location, rowGroupBytes: w.change.rowGroupBytes(),
	}
	defer file.abandon()
	row := parquet.Row{parquet.ByteArrayValue([]byte(f.location)).Level(0, 1, 0), {}}
	for position := range positions.Positions() {
		row[1] = parquet.Int64Value(int64(position)).Level(0, 1, 1)
		if err := file.write(row); err != nil {
			return err
		}
	}
	return file.finish()
}

func (w *deleteWriter) flushVectors(ctx context.Context) error {
	if w.vectorBytes == 0 {
		return nil
	}
	w.vectorBytes = 0
	files, err := w.vectors.Flush(ctx, w.change.newLocation(w.change.table.dataDir(), ".puffin"))
	for i := 0; err == nil && i < len(files); i++ {
		err = w.add(files[i])
	}
	return err
}
