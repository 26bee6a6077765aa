package lake

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/apache/iceberg-go/table"
)

// CheckStorage refuses a table whose metadata file the writer cannot find. The catalog then uses other storage, such as
// the disk of another machine, and would accept commits of files that no reader finds. It may load the table again.
func (t *Table) CheckStorage(ctx context.Context) error {
	location := t.current.MetadataLocation()
	file, err := t.fs.Open(location)
	if err == nil {
		return file.Close()
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := t.Load(ctx); err != nil {
		return err
	}
	if t.current.MetadataLocation() != location { // a later commit may have deleted the file
		return t.CheckStorage(ctx)
	}
	return t.Refusal("use a bucket that both can reach, or give both the same directory under the same path",
		"is stored where this process cannot see it: the catalog's file %s does not exist here", location)
}

// listing is what an expiry finds in the table's directories. Files are identified by their names, because the same
// directory can be spelled in several ways, such as file:/lake and file:///lake.
type listing struct {
	oldFiles map[string]string    // the locations of the writer's files that were written before a cutoff, by name
	versions map[string]time.Time // when each metadata file was written, by location
}

func (t *Table) list(dirs []string, cutoff time.Time) (listing, error) {
	found := listing{oldFiles: map[string]string{}, versions: map[string]time.Time{}}
	visit := func(location string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		switch {
		case errors.Is(err, fs.ErrNotExist): // it has just been deleted
		case err != nil:
			return err
		case strings.HasSuffix(location, ".metadata.json"):
			found.versions[location] = info.ModTime()
		case t.owns(location) && !info.ModTime().After(cutoff):
			found.oldFiles[path.Base(location)] = location
		}
		return nil
	}
	for _, dir := range dirs {
		if err := t.fs.WalkDir(dir, visit); err != nil {
			return found, err
		}
	}
	return found, nil
}

// checkOtherCatalogs fails if another catalog seems to have the table too, after a copy or a registration. Files that
// are unused here may be in use there. The evidence is a recent metadata file with a snapshot that this catalog lacks.
// A commit that was interrupted can leave such a file too, so it no longer counts once it is older than both the cutoff
// and the table's log of metadata files.
func (t *Table) checkOtherCatalogs(ctx context.Context, versions map[string]time.Time, cutoff time.Time) error {
	ours := t.Metadata()
	known := map[string]bool{path.Base(t.current.MetadataLocation()): true}
	since := cutoff.UnixMilli()
	for entry := range ours.PreviousFiles() {
		known[path.Base(entry.MetadataFile)] = true
		since = min(since, entry.TimestampMs)
	}
	newest := ""
	for location, written := range versions { // order: irrelevant
		if !known[path.Base(location)] && written.After(versions[newest]) {
			newest = location
		}
	}
	if newest == "" || versions[newest].UnixMilli() < since-time.Hour.Milliseconds() { // the storage has its own clock
		return nil
	}
	other, err := table.NewFromLocation(ctx, t.Name, newest, t.current.FS, nil)
	if err != nil {
		return fmt.Errorf("no files were deleted, because %s cannot be read: %w", newest, err)
	}
	head := other.CurrentSnapshot()
	isRecent := other.Metadata().TableUUID() == ours.TableUUID() && other.Metadata().LastUpdatedMillis() > since
	if isRecent && head != nil && ours.SnapshotByID(head.SnapshotID) == nil {
		return fmt.Errorf("no files were deleted, because another catalog may use them; %s has a snapshot that this catalog lacks", newest)
	}
	return nil
}
