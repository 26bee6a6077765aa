package lake

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/format/parquetrow"
)

// indexMemory is what sorting the keys of new files may take.
const indexMemory = 8 << 20

// index finds the positions of a key's rows. It is kept in sorted runs in a temporary file, and built again after a start.
//
// It has an entry for each row of each live data file, deleted or not. It thus depends only on the files, which never
// change. An entry consists of the key, the file's number and the position.
// Compaction rewrites files with many deleted rows, so the index has at most about 4/3 entries for each live row.
type index struct {
	columns []int // the IDs of the key's fields
	space   *spill.Space
	runs    []*spill.Run // each is more than twice as large as the next
	files   map[uint32]*dataFile
	last    uint32 // the highest number that has been given to a file
}

func (t *Table) dropIndex() {
	if t.index == nil {
		return
	}
	for _, f := range t.index.files { // order: irrelevant
		f.number = 0
	}
	t.index.space.Close()
	t.index = nil
}

// refreshIndex makes the index describe the current snapshot.
func (t *Table) refreshIndex(ctx context.Context, key []parquetrow.Field) error {
	if _, err := t.CountRows(ctx); err != nil {
		return err
	}
	var columns []int
	for _, f := range key {
		columns = append(columns, f.ID)
	}
	if t.index != nil && (t.index.space.Err() != nil || !slices.Equal(columns, t.index.columns)) {
		t.dropIndex()
	}
	if t.index == nil {
		t.index = &index{columns: columns, space: t.newSpace(indexMemory), files: map[uint32]*dataFile{}}
	}
	maps.DeleteFunc(t.index.files, func(_ uint32, f *dataFile) bool { return t.live.data[f.location] != f })
	fresh := slices.DeleteFunc(t.sortedFiles(), func(f *dataFile) bool { return f.number != 0 })
	if len(fresh) == 0 {
		return nil
	}
	if err := t.indexFiles(ctx, key, fresh); err != nil {
		return t.explained(err)
	}
	return t.index.mergeRuns()
}

// indexFiles adds a run with the keys of some files.
func (t *Table) indexFiles(ctx context.Context, key []parquetrow.Field, files []*dataFile) error {
	x := t.index
	space := t.newSpace(indexMemory)
	defer space.Close()
	sorter := space.NewSorter()
	var encoded []byte
	for i, f := range files {
		err := t.readData(ctx, f, key, someColumns, func(position int64, row parquet.Row) error {
			encoded = appendKeys(encoded[:0], row)
			encoded = binary.AppendUvarint(encoded, uint64(position))
			encoded = binary.BigEndian.AppendUint32(encoded, x.last+uint32(i)+1)
			sorter.Add(0, spill.Entry{Key: encoded})
			return nil
		})
		if err != nil {
			return err
		}
	}
	run, err := x.write(sorter.Drain(), func([]byte) bool { return true })
	if err := cmp.Or(err, space.Err()); err != nil {
		return err
	}
	x.runs = append(x.runs, run)
	for _, f := range files {
		x.last++
		f.number = x.last
		x.files[f.number] = f
	}
	return nil
}

func fileNumberOf(entry []byte) uint32 { return binary.BigEndian.Uint32(entry[len(entry)-4:]) }

func (x *index) isLive(entry []byte) bool { return x.files[fileNumberOf(entry)] != nil }

// write stores some of the entries of a cursor as a run.
func (x *index) write(entries *spill.Cursor, keep func(entry []byte) bool) (*spill.Run, error) {
	w := x.space.NewIndexedWriter()
	for entries.Next() {
		if keep(entries.Key) {
			w.Add(0, entries.Entry)
		}
	}
	run := w.Flush()
	return run, cmp.Or(entries.Err(), x.space.Err())
}

// mergeRuns merges the newest runs, and drops the entries of files that are gone.
func (x *index) mergeRuns() error {
	from := len(x.runs) - 1
	total, _ := x.runs[from].Size()
	for ; from > 0; from-- {
		entries, _ := x.runs[from-1].Size()
		if entries > 2*total {
			break
		}
		total += entries
	}
	if from == len(x.runs)-1 {
		return nil
	}
	merged, err := x.write(spill.Scan(x.runs[from:], 0), x.isLive)
	if err != nil {
		return err
	}
	spill.Free(x.runs[from:]...)
	x.runs = append(x.runs[:from], merged)
	return nil
}

// find adds the rows that have one of some keys to doomed. The keys are sorted.
func (x *index) find(keys *spill.Run, doomed *doomedRows) error {
	var next []byte
	for _, run := range x.runs {
		seeker := run.Seeker(0)
		wanted := spill.Scan([]*spill.Run{keys}, 0)
		for wanted.Next() {
			for e := seeker.Seek(wanted.Key); e != nil && bytes.HasPrefix(e.Key, wanted.Key); e = seeker.Seek(next) {
				if x.isLive(e.Key) {
					position, _ := binary.Uvarint(e.Key[len(wanted.Key):])
					doomed.add(fileNumberOf(e.Key), position)
				}
				next = append(append(next[:0], e.Key...), 0)
			}
		}
		if err := wanted.Err(); err != nil {
			return err
		}
	}
	return x.space.Err()
}
