package lake

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/internal/base/spill"
)

// Change is a snapshot in the making. Its new rows are written once. Stage then relates them to the table's current
// snapshot, and can be repeated after a conflict.
type Change struct {
	ID int64 // of the snapshot

	table     *Table
	basis     basis
	memory    int64
	space     *spill.Space
	newData   *manifestSet // the data files
	locations []string     // of all files that it has begun to write
	// remove, if set, finds what the change removes from the current snapshot.
	remove       func(context.Context, *attempt) error
	isCompaction bool
	isSent       bool

	conditions []table.Requirement
	updates    []table.Update
}

// basis is what the files of a change depend on.
type basis struct {
	prefix                string
	version, schema, spec int
}

func (t *Table) basis() basis {
	m := t.Metadata()
	return basis{t.prefix, m.Version(), m.CurrentSchema().ID, m.DefaultPartitionSpec()}
}

// NewChange begins a change that uses about a number of bytes of memory. It must be closed.
func (t *Table) NewChange(memory int64) *Change {
	c := &Change{ID: 1 + rand.Int64N(math.MaxInt64), table: t, basis: t.basis(), memory: memory, space: t.newSpace(memory / 8)}
	c.newData = &manifestSet{change: c}
	return c
}

// rowGroupBytes is the memory for the row groups of all open files.
func (c *Change) rowGroupBytes() int64 { return c.memory / 4 }

// IsOutdated reports whether the table's definition has changed since the change began, so that it cannot be staged.
func (c *Change) IsOutdated() bool { return c.basis != c.table.basis() }

func (c *Change) newLocation(dir, extension string) string {
	location := fmt.Sprintf("%s%s%d%s", dir, c.table.prefixOf(c.ID), len(c.locations), extension)
	c.locations = append(c.locations, location)
	return location
}

// Staged describes the snapshot that a change is about to add.
type Staged struct {
	Sequence int64
	// RowsGained is the number of rows that it adds, less those that it deletes.
	RowsGained int64
}

// Stage writes all remaining files for a commit on top of the current snapshot. The result of properties is stored in
// the table's properties and in the snapshot's summary.
func (c *Change) Stage(ctx context.Context, properties func(Staged) iceberg.Properties) error {
	metadata := c.table.Metadata()
	r := &attempt{manifestSet: manifestSet{change: c}, files: map[fileID]bool{}, toRewrite: map[string]bool{}}
	if c.remove != nil {
		if err := c.remove(ctx, r); err != nil {
			return err
		}
	}
	manifests, err := c.writeManifests(r)
	if err != nil {
		return err
	}
	schema := c.basis.schema
	snapshot := &table.Snapshot{
		SnapshotID:     c.ID,
		SequenceNumber: metadata.LastSequenceNumber() + 1,
		TimestampMs:    max(time.Now().UnixMilli(), metadata.LastUpdatedMillis()),
		SchemaID:       &schema,
	}
	parent := metadata.CurrentSnapshot()
	if parent != nil {
		snapshot.ParentSnapshotID = &parent.SnapshotID
	}
	if err := c.writeList(snapshot, manifests); err != nil {
		return err
	}
	added := c.newData.added
	for i := range added {
		added[i] += r.added[i]
	}
	snapshot.Summary = summarize(parent, added, r.removed)
	if c.isCompaction {
		snapshot.Summary.Operation = table.OpReplace
	}
	stored := properties(Staged{Sequence: snapshot.SequenceNumber, RowsGained: added[records] - r.rows})
	maps.Copy(snapshot.Summary.Properties, stored)
	snapshot.Summary.Properties[originProperty] = c.table.originOf(snapshot)
	c.conditions = []table.Requirement{
		table.AssertTableUUID(metadata.TableUUID()),
		table.AssertRefSnapshotID(table.MainBranch, snapshot.ParentSnapshotID),
		table.AssertCurrentSchemaID(schema),
	}
	c.updates = []table.Update{
		table.NewAddSnapshotUpdate(snapshot), moveMain(metadata.Ref(), c.ID), table.NewSetPropertiesUpdate(stored), c.table.storeIDs(),
	}
	return nil
}

// writeManifests stores the new manifests, and returns all those of the new snapshot.
func (c *Change) writeManifests(r *attempt) ([]iceberg.ManifestFile, error) {
	inherited, err := c.table.currentManifests()
	if err != nil {
		return nil, err
	}
	for _, location := range c.table.crowdedManifests(inherited) {
		r.toRewrite[location] = true
	}
	var kept []iceberg.ManifestFile
	for _, m := range inherited {
		switch {
		case r.toRewrite[m.FilePath()]:
			if err := r.rewrite(m, r.files); err != nil {
				return nil, err
			}
		case m.AddedDataFiles() != 0 || m.ExistingDataFiles() != 0:
			kept = append(kept, m)
		}
	}
	if found := r.removed[dataFiles] + r.removed[deleteFiles]; found != int64(len(r.files)) {
		return nil, fmt.Errorf("the manifests of the %s list %d of the %d files to remove", c.table, found, len(r.files))
	}
	if err := c.newData.finish(); err != nil {
		return nil, err
	}
	if err := r.finish(); err != nil {
		return nil, err
	}
	return slices.Concat(c.newData.done, r.done, kept), nil
}

// writeList writes the manifest list of a snapshot, and completes the snapshot.
func (c *Change) writeList(s *table.Snapshot, manifests []iceberg.ManifestFile) (err error) {
	var buffer bytes.Buffer
	var list *iceberg.ManifestListWriter
	if c.basis.version == 2 {
		list, err = iceberg.NewManifestListWriterV2(&buffer, s.SnapshotID, s.SequenceNumber, s.ParentSnapshotID)
	} else {
		s.FirstRowID = new(c.table.Metadata().NextRowID())
		list, err = iceberg.NewManifestListWriterV3(&buffer, s.SnapshotID, s.SequenceNumber, *s.FirstRowID, s.ParentSnapshotID)
	}
	if err != nil {
		return err
	}
	if err := errors.Join(list.AddManifests(manifests), list.Close()); err != nil {
		return err
	}
	if s.FirstRowID != nil {
		s.AddedRows = new(*list.NextRowID() - *s.FirstRowID)
	}
	s.ManifestList = c.newLocation(c.table.metadataDir(), ".list.avro")
	return c.table.fs.WriteFile(s.ManifestList, buffer.Bytes())
}

// moveMain returns the update that moves the main branch, and keeps its retention settings.
func moveMain(main table.SnapshotRef, to int64) table.Update {
	return table.NewSetSnapshotRefUpdate(table.MainBranch, to, table.BranchRef,
		orZero(main.MaxRefAgeMs), orZero(main.MaxSnapshotAgeMs), orZero(main.MinSnapshotsToKeep))
}

func orZero[T any](p *T) (v T) {
	if p != nil {
		return *p
	}
	return v
}

// Send requests the commit of what was staged last. After an error, it may have been applied, or may still be.
func (c *Change) Send(ctx context.Context) error {
	c.isSent = true
	return c.table.commit(ctx, c.conditions, c.updates)
}

// Close releases the change. If it has never been sent, Close also tries to delete its files.
func (c *Change) Close(ctx context.Context) {
	c.space.Close()
	if c.isSent {
		return
	}
	fs, err := c.table.current.FS(ctx)
	for i := 0; err == nil && i < len(c.locations); i++ {
		err = fs.Remove(c.locations[i]) // after a failure, the rest are left as orphans
	}
}

// attempt is the part of a change that depends on the current snapshot, and is repeated after a conflict: the files
// that it removes, and the delete files that it adds. Its manifestSet gets those, and the entries of rewritten manifests.
type attempt struct {
	manifestSet
	files     map[fileID]bool
	toRewrite map[string]bool // the locations of manifests
	rows      int64
}

func (r *attempt) removeEntry(e *entry) {
	r.files[e.fileID] = true
	r.toRewrite[e.manifest] = true
}

// removeFile removes a data file, and the delete files that refer only to it.
func (r *attempt) removeFile(f *dataFile) {
	r.rows += f.liveRows()
	r.removeEntry(f.entry)
	for _, d := range f.ownDeletes() {
		r.removeEntry(d)
	}
}
