package lake

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/internal/format/parquetrow"
)

const (
	// tinyFileBytes is the size below which all files are in the lowest tier.
	tinyFileBytes = 256 << 10
	// quietSnapshots is the number of snapshots without a new file after which a partition's small files are merged,
	// however few they are.
	quietSnapshots = 64
)

var errInputChanged = errors.New("another writer has changed the files that were being compacted")

// Compact rewrites small files, and files of which a quarter of the rows are deleted. It reports whether there were any. It
// does a limited amount of work, and leaves the rest to later calls.
func (c *Change) Compact(ctx context.Context) (bool, error) {
	t := c.table
	if err := t.refresh(ctx); err != nil {
		return false, err
	}
	inputs := map[*dataFile][]*entry{} // with the deletes that have been applied
	budget := 2 * t.targetFileBytes()
	maxFiles := t.fileBudget()
	for _, group := range t.compactionGroups() {
		if budget <= 0 || len(inputs) >= maxFiles {
			break
		}
		group = group[:min(len(group), maxFiles)]
		if err := c.merge(ctx, group); err != nil {
			return false, err
		}
		for _, f := range group {
			inputs[f] = f.deletes
			budget -= f.size
		}
	}
	c.isCompaction = true
	c.remove = func(ctx context.Context, r *attempt) error {
		if err := t.refresh(ctx); err != nil {
			return err
		}
		for f, deletes := range inputs { // order: irrelevant
			if t.live.data[f.location] != f || !isSameSet(f.deletes, deletes) || f.sequence < t.live.equalitySequence {
				return errInputChanged
			}
			r.removeFile(f)
		}
		if t.Exclusive { // otherwise they may apply to the files of others
			for _, d := range t.live.dangling {
				r.removeEntry(d)
			}
		}
		return nil
	}
	return len(inputs) > 0, nil
}

// compactionGroups returns the sets of files that should be merged. The files of each are in one partition.
func (t *Table) compactionGroups() (groups [][]*dataFile) {
	partitions := map[string][]*dataFile{}
	for _, f := range t.sortedFiles() {
		if !f.isUnreadable && f.sequence >= t.live.equalitySequence {
			partitions[f.partitionKey] = append(partitions[f.partitionKey], f)
		}
	}
	target := t.targetFileBytes()
	for _, identity := range slices.Sorted(maps.Keys(partitions)) {
		files := partitions[identity]
		isQuiet := files[len(files)-1].sequence+quietSnapshots <= t.Metadata().LastSequenceNumber()
		groups = append(groups, split(dueFiles(files, target, isQuiet), target)...)
	}
	return groups
}

// hasManyDeletes reports whether a file should be rewritten for its deleted rows. A scan pays for each of them twice: it
// reads the row, and its position.
func (f *dataFile) hasManyDeletes() bool { return 4*f.deleted >= f.rows }

// liveBytes estimates the size of the rows that are not deleted.
func (f *dataFile) liveBytes() int64 {
	return int64(float64(f.size) * float64(f.liveRows()) / float64(max(f.rows, 1)))
}

// dueFiles returns those files of a partition that should be rewritten.
func dueFiles(files []*dataFile, target int64, isQuiet bool) []*dataFile {
	tierOfFile := func(f *dataFile) int {
		if isQuiet {
			return 0
		}
		return tierOf(f.liveBytes() / tinyFileBytes)
	}
	isSmall := func(f *dataFile) bool { return f.size < target/2 }
	counts, sizes := map[int]int{}, map[int]int64{}
	for _, f := range files {
		if isSmall(f) {
			counts[tierOfFile(f)]++
			sizes[tierOfFile(f)] += f.liveBytes()
		}
	}
	return slices.DeleteFunc(slices.Clone(files), func(f *dataFile) bool {
		tier := tierOfFile(f)
		isCrowded := counts[tier] >= fanIn || sizes[tier] >= target || isQuiet && counts[tier] > 1
		return !f.hasManyDeletes() && !(isSmall(f) && isCrowded)
	})
}

// split divides files into groups that each fill about one file. It drops a file that would only be copied.
func split(files []*dataFile, target int64) (groups [][]*dataFile) {
	for len(files) > 0 {
		n, size := 1, files[0].liveBytes()
		for ; n < len(files) && size+files[n].liveBytes() <= target; n++ {
			size += files[n].liveBytes()
		}
		if n > 1 || files[0].hasManyDeletes() {
			groups = append(groups, files[:n])
		}
		files = files[n:]
	}
	return groups
}

// merge copies the live rows of some files.
func (c *Change) merge(ctx context.Context, files []*dataFile) error {
	t := c.table
	var fields []parquetrow.Field
	for _, column := range t.current.Schema().Fields() {
		if f, ok := fieldOf(column); ok {
			fields = append(fields, f)
		}
	}
	hasLineage := c.basis.version >= 3
	if hasLineage {
		rowID, _ := fieldOf(iceberg.RowID())
		updated, _ := fieldOf(iceberg.LastUpdatedSequenceNumber())
		fields = append(fields, rowID, updated)
	}
	w := &fileWriter{into: c.newData, fields: fields, partition: files[0].partition, rowGroupBytes: c.rowGroupBytes()}
	defer w.abandon()
	for _, f := range files {
		deleted, err := t.deletedPositions(ctx, f, f.deletes)
		if err == nil {
			err = t.readData(ctx, f, fields, allColumns, func(position int64, row parquet.Row) error {
				if deleted.Contains(uint64(position)) {
					return nil
				}
				if hasLineage && f.firstRowID != nil {
					inherit(&row[len(row)-2], *f.firstRowID+position)
					inherit(&row[len(row)-1], f.sequence)
				}
				return w.write(row)
			})
		}
		if err != nil {
			f.isUnreadable = errors.Is(err, parquetrow.ErrUnreadable)
			return err
		}
	}
	return w.finish()
}

// inherit replaces a null with the value that readers would derive from the row's former file.
func inherit(v *parquet.Value, n int64) {
	if v.IsNull() {
		*v = parquet.Int64Value(n).Level(0, 1, v.Column())
	}
}
