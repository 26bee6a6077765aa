package lake

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"
)

// originProperty is in the summary of the writer's snapshots. See originOf.
const originProperty = "tridentd.origin"

// cleanup deletes the files that a table no longer uses after an expiry. It can be spread over many commits, because a
// later snapshot uses only new files and those of a snapshot that was kept.
type cleanup struct {
	prefix string // identifies the table
	// candidates has locations by file name. The first walk adds the files of the expired snapshots. The second removes
	// the files that are in use, and the rest is deleted.
	candidates    map[string]string
	expired, kept walk
}

// newCleanup plans a cleanup for the loaded table. before is its metadata before the expiry. oldFiles are files of the
// writer that may be orphans.
func (t *Table) newCleanup(before table.Metadata, oldFiles map[string]string) *cleanup {
	after := t.Metadata()
	c := &cleanup{prefix: t.prefix, candidates: map[string]string{}}
	keptPrefixes := map[string]bool{}
	for _, s := range after.Snapshots() {
		keptPrefixes[t.prefixOf(s.SnapshotID)] = true
	}
	prefixLength := len(t.prefixOf(0))
	inTable := strings.TrimSuffix(after.Location(), "/") + "/"
	propose := func(location string) {
		name := path.Base(location)
		isKept := keptPrefixes[name[:min(len(name), prefixLength)]]
		if !isKept && (t.owns(location) || strings.HasPrefix(location, inTable)) {
			c.candidates[name] = location
		}
	}
	for _, location := range oldFiles { // order: irrelevant
		propose(location)
	}
	expired := slices.DeleteFunc(before.Snapshots(), func(s table.Snapshot) bool { return after.SnapshotByID(s.SnapshotID) != nil })
	keptStatistics := statisticsOf(after)
	for location, snapshot := range statisticsOf(before) { // order: irrelevant
		if _, isKept := keptStatistics[location]; !isKept && after.SnapshotByID(snapshot) == nil {
			propose(location)
		}
	}
	c.expired = walk{snapshots: expired, seen: map[string]bool{}, visit: propose}
	c.kept = walk{snapshots: t.roots(after), seen: map[string]bool{}, visit: func(location string) {
		delete(c.candidates, path.Base(location))
	}}
	return c
}

// statisticsOf returns the snapshot of each statistics file, by location.
func statisticsOf(m table.Metadata) map[string]int64 {
	files := map[string]int64{}
	for f := range m.Statistics() {
		files[f.StatisticsPath] = f.SnapshotID
	}
	for f := range m.PartitionStatistics() {
		files[f.StatisticsPath] = f.SnapshotID
	}
	return files
}

// advance reads or deletes a limited number of files. After an error, it can be called again.
func (c *cleanup) advance(t *Table) (isDone bool, err error) {
	if c.prefix != t.prefix {
		return true, nil
	}
	for budget := t.fileBudget(); budget > 0 && err == nil; budget-- {
		switch {
		case !c.expired.isDone():
			err = c.expired.step(t.fs)
		case len(c.candidates) == 0:
			return true, nil
		case !c.kept.isDone():
			err = c.kept.step(t.fs)
		default:
			err = c.deleteOne(t.fs)
		}
	}
	return false, err
}

func (c *cleanup) deleteOne(fs fileSystem) error {
	for name, location := range c.candidates { // order: irrelevant
		delete(c.candidates, name) // a file that cannot be deleted must not hold up the others
		return fs.Remove(location)
	}
	return nil
}

// originOf returns a mark which shows that the writer has made a snapshot from its parent. It includes both IDs, because
// other programs may copy a summary to another snapshot, or give a snapshot another parent.
func (t *Table) originOf(s *table.Snapshot) string {
	return fmt.Sprintf("%s%x", t.prefixOf(s.SnapshotID), orZero(s.ParentSnapshotID))
}

// roots returns the snapshots that must be read to find all files in use. Any other snapshot is the writer's, and uses
// only files of its parent and files that are named after itself.
func (t *Table) roots(m table.Metadata) []table.Snapshot {
	return slices.DeleteFunc(m.Snapshots(), func(s table.Snapshot) bool {
		hasParent := s.ParentSnapshotID != nil && m.SnapshotByID(*s.ParentSnapshotID) != nil
		return hasParent && s.Summary != nil && s.Summary.Properties[originProperty] == t.originOf(&s)
	})
}

// walk visits the manifest lists, the manifests and the live files of some snapshots.
type walk struct {
	snapshots []table.Snapshot       // those that remain to be read
	manifests []iceberg.ManifestFile // likewise
	seen      map[string]bool        // the manifests that have been read
	visit     func(location string)
}

func (w *walk) isDone() bool { return len(w.snapshots) == 0 && len(w.manifests) == 0 }

// step reads one file. After an error, the next step reads the same file.
func (w *walk) step(fs fileSystem) error {
	if len(w.manifests) == 0 {
		manifests, err := w.snapshots[0].Manifests(fs)
		if err != nil {
			return err
		}
		w.visit(w.snapshots[0].ManifestList)
		w.snapshots = w.snapshots[1:]
		w.manifests = slices.DeleteFunc(manifests, func(m iceberg.ManifestFile) bool { return w.seen[m.FilePath()] })
		return nil
	}
	m := w.manifests[0]
	for entry, err := range m.Entries(fs, true) {
		if err != nil {
			return err
		}
		w.visit(entry.DataFile().FilePath())
	}
	w.visit(m.FilePath())
	w.seen[m.FilePath()] = true
	w.manifests = w.manifests[1:]
	return nil
}
