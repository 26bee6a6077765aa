package lake

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table/dv"
)

// fileID identifies a data file or a delete file.
type fileID struct {
	location string
	// target is the data file to which all positions of a delete file refer, if that is known.
	target string
}

func idOf(f iceberg.DataFile) fileID {
	id := fileID{location: f.FilePath(), target: orZero(f.ReferencedDataFile())}
	if id.target == "" && f.ContentType() == iceberg.EntryContentPosDeletes {
		if low := f.LowerBoundValues()[pathFieldID]; bytes.Equal(low, f.UpperBoundValues()[pathFieldID]) {
			id.target = string(low)
		}
	}
	return id
}

// entry is a manifest's entry without its statistics, which would take most of the memory.
type entry struct {
	fileID
	manifest             string
	content              iceberg.ManifestEntryContent
	format               iceberg.FileFormat
	size, rows, sequence int64
	firstRowID           *int64
	partition            partition
	partitionKey         string           // the partition's identity
	vector               iceberg.DataFile // set for a deletion vector
}

// dataFile is a live data file.
type dataFile struct {
	*entry
	deletes []*entry // the position deletes that may apply to it
	deleted int64    // the number of rows that they delete
	number  uint32   // in the index; 0 if its keys have not been read
	// isUnreadable is set if it cannot be compacted.
	isUnreadable bool

	// positions caches the rows that the delete files in positionsFrom delete. It may be nil.
	positions     *dv.RoaringPositionBitmap
	positionsFrom []*entry
}

func (f *dataFile) liveRows() int64 { return f.rows - f.deleted }

// ownDeletes returns the delete files that refer to no other data file.
func (f *dataFile) ownDeletes() []*entry {
	return slices.DeleteFunc(slices.Clone(f.deletes), func(d *entry) bool { return d.target == "" })
}

// manifestID identifies the entries of a manifest. They inherit their row IDs from the manifest list, which has none
// until the first commit after an upgrade to format version 3.
type manifestID struct {
	location  string
	hasRowIDs bool
}

func manifestIDOf(m iceberg.ManifestFile) manifestID {
	return manifestID{m.FilePath(), m.FirstRowID() != nil}
}

// liveFiles describes the files of one snapshot.
type liveFiles struct {
	list      string // the location of the manifest list that manifests come from
	manifests []iceberg.ManifestFile

	// The other fields are valid if isComplete is set. Otherwise they are a cache from an earlier snapshot.
	isComplete bool
	entries    map[manifestID][]*entry
	data       map[string]*dataFile // by location
	dangling   []*entry             // position deletes that apply to no file in data
	// equalitySequence is the highest sequence number of an equality delete, which applies to files with a lower one.
	equalitySequence int64
	cachedBytes      int64 // of dataFile.positions
	shared           sharedDeletes
}

// currentManifests returns the manifests of the current snapshot.
func (t *Table) currentManifests() (manifests []iceberg.ManifestFile, err error) {
	head := t.Metadata().CurrentSnapshot()
	list := ""
	if head != nil {
		list = head.ManifestList
	}
	if list != "" && list == t.live.list {
		return t.live.manifests, nil
	}
	if head != nil {
		if manifests, err = head.Manifests(t.fs); err != nil {
			return nil, err
		}
	}
	t.live.list = list
	t.live.manifests = manifests
	t.live.isComplete = false
	t.live.shared = sharedDeletes{}
	return manifests, nil
}

// refresh makes t.live describe the current snapshot. It reads only the manifests and the delete files that are new.
func (t *Table) refresh(ctx context.Context) error {
	manifests, err := t.currentManifests()
	if err != nil || t.live.isComplete {
		return err
	}
	entries := map[manifestID][]*entry{}
	for _, m := range manifests {
		known, ok := t.live.entries[manifestIDOf(m)]
		if !ok {
			if known, err = t.readManifest(m); err != nil {
				return err
			}
		}
		entries[manifestIDOf(m)] = known
	}
	t.live.entries = entries
	deletes, err := t.matchDataFiles()
	if err != nil {
		return err
	}
	if err := t.matchDeletes(ctx, deletes); err != nil {
		return err
	}
	t.live.isComplete = true
	return nil
}

func (t *Table) readManifest(m iceberg.ManifestFile) (entries []*entry, _ error) {
	for e, err := range m.Entries(t.fs, true) {
		if err != nil {
			return nil, err
		}
		f := e.DataFile()
		id := idOf(f)
		hasNoSingleTarget := f.ContentType() != iceberg.EntryContentData && id.target == ""
		if !t.Exclusive && !hasNoSingleTarget && !t.owns(cmp.Or(id.target, id.location)) {
			continue
		}
		kept := &entry{
			fileID: id, manifest: m.FilePath(), content: f.ContentType(), format: f.FileFormat(),
			size: f.FileSizeBytes(), rows: f.Count(), sequence: e.SequenceNum(), firstRowID: f.FirstRowID(),
			partition: partition{f.SpecID(), f.Partition()},
		}
		kept.partitionKey = kept.partition.identity()
		if kept.format == iceberg.PuffinFile {
			kept.vector = f
		}
		entries = append(entries, kept)
	}
	return entries, nil
}

// matchDataFiles sets t.live.data, and returns the position deletes.
func (t *Table) matchDataFiles() (deletes []*entry, _ error) {
	data := make(map[string]*dataFile, len(t.live.data))
	t.live.equalitySequence = 0
	t.live.cachedBytes = 0
	for _, m := range t.live.manifests {
		for _, e := range t.live.entries[manifestIDOf(m)] {
			switch e.content {
			case iceberg.EntryContentEqDeletes:
				t.live.equalitySequence = max(t.live.equalitySequence, e.sequence)
			case iceberg.EntryContentPosDeletes:
				deletes = append(deletes, e)
			case iceberg.EntryContentData:
				if data[e.location] != nil {
					return nil, t.Refusal("rewrite the table's files with another tool", "lists the file %s twice", e.location)
				}
				f := t.live.data[e.location]
				if f == nil {
					f = new(dataFile)
				}
				f.entry = e
				data[e.location] = f
				t.live.cachedBytes += f.cachedBytes()
			}
		}
	}
	t.live.data = data
	return deletes, nil
}

// matchDeletes gives each data file its delete files, by the rules of Iceberg's scan planning.
func (t *Table) matchDeletes(ctx context.Context, deletes []*entry) error {
	byTarget, byPartition := map[string][]*entry{}, map[string][]*entry{}
	for _, d := range deletes {
		if d.target != "" {
			byTarget[d.target] = append(byTarget[d.target], d)
		} else {
			byPartition[d.partitionKey] = append(byPartition[d.partitionKey], d)
		}
	}
	files := maps.Values(t.live.data) // order: irrelevant
	if len(byPartition) > 0 {         // see readPositions
		files = slices.Values(slices.SortedFunc(files, func(a, b *dataFile) int { return cmp.Compare(a.partitionKey, b.partitionKey) }))
	}
	used := map[*entry]bool{}
	for f := range files {
		found := slices.Concat(byTarget[f.location], byPartition[f.partitionKey])
		found = slices.DeleteFunc(found, func(d *entry) bool { return d.sequence < f.sequence })
		if slices.ContainsFunc(found, func(d *entry) bool { return d.vector != nil }) { // it replaces all others
			found = slices.DeleteFunc(found, func(d *entry) bool { return d.vector == nil })
		}
		for _, d := range found {
			used[d] = true
		}
		if err := cmp.Or(ctx.Err(), t.setDeletes(ctx, f, found)); err != nil {
			return err
		}
	}
	t.live.dangling = slices.DeleteFunc(deletes, func(d *entry) bool { return used[d] })
	return nil
}

// sortedFiles returns the data files, oldest first.
func (t *Table) sortedFiles() []*dataFile {
	return slices.SortedFunc(maps.Values(t.live.data), func(a, b *dataFile) int {
		return cmp.Or(cmp.Compare(a.sequence, b.sequence), cmp.Compare(a.location, b.location))
	})
}

// CountRows returns the number of rows in an Exclusive table. It fails unless their positions can be determined.
func (t *Table) CountRows(ctx context.Context) (rows int64, _ error) {
	if err := t.refresh(ctx); err != nil {
		return 0, err
	}
	for _, f := range t.live.data { // order: irrelevant
		if f.sequence < t.live.equalitySequence {
			return 0, t.Refusal(rewriteRemedy, "has equality deletes, so a sink with a key cannot find its rows")
		}
		rows += f.liveRows()
	}
	return rows, nil
}

const rewriteRemedy = "rewrite all its files as Parquet with another tool, such as Spark's rewrite_data_files, or use a new table"
