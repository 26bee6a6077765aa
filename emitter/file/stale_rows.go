package file

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/filetree"
	"github.com/tridentd/tridentd/internal/base/logging"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/format/hive"
)

// A source never retracts the rows that it has read from a file. The functions here detect that such rows may not belong
// to the table, for example because a job has overwritten its directory.

// staleRows is the state of those checks.
type staleRows struct {
	replacement     string          // the path that findReplacement has found in the latest listing, or ""
	marked          map[string]bool // whether each table of the latest listing has a _SUCCESS
	warnedOfSkipped bool
}

// jobFacts is what is known about the job that may have written a file. A job removes _SUCCESS when it begins, and writes
// it last. The facts are therefore stored with the file's position, so that a restart in between still has them.
type jobFacts struct {
	isMarked bool // the file's table has had a _SUCCESS
	replaces bool // when the file appeared, all files that had been read from its table or a partition of it were gone
}

// factsOf returns the facts of a new file in the latest listing.
func (s *staleRows) factsOf(path string) jobFacts {
	table := hive.TableOf(path)
	return jobFacts{isMarked: s.marked[table], replaces: s.replacement != "" && hive.TableOf(s.replacement) == table}
}

func (e *Emitter) warn(about, text string, remedy phrase.Phrase) {
	logging.Warn(e.log, logging.Warning{Subject: "source " + e.id + ", " + about, Text: text, Remedy: remedy})
}

// warnOfSkipped warns about skipped files that are still read.
func (e *Emitter) warnOfSkipped(files []found) {
	if i := slices.IndexFunc(files, func(f found) bool { return f.skipped }); i >= 0 && !e.stale.warnedOfSkipped {
		e.stale.warnedOfSkipped = true
		e.warn("skipped file", files[i].name+" is hidden, uncommitted or replaced, but is still read, because the store has "+
			"a position in it", phrase.Of("if its rows do not belong in the results, %s", cmdline.StartOver))
	}
}

// refuseOverwritten fails if a job has replaced the files of a directory that has been read. It must be called with the
// current files, before the new ones among them are added.
func (e *Emitter) refuseOverwritten(ctx context.Context, files []found) error {
	if e.source.rotation != refuseRotation {
		return nil
	}
	file, err := e.findReplacement(ctx, files)
	if err != nil {
		return err
	}
	e.stale.replacement = file.path
	if counted, ok := e.noteMarkers(files); ok {
		return e.overwritten(counted, "the rows of both may have been counted")
	}
	if file.path != "" && (hive.IsJobOutput(e.source.tree, file.path) || e.wasMarked(hive.TableOf(file.path))) {
		return e.overwritten(file.location, "the rows of both would count")
	}
	return nil
}

func (e *Emitter) overwritten(file location, effect string) error {
	return file.located("open", e.partitionOf(file.name), batch.NoOffset, phrase.NewError(batch.Permanent, batch.CodeFileChanged, "open",
		errors.New("a job has overwritten this file's directory, whose earlier files have been read; "+effect),
		phrase.Of("if the new files only add rows, %s; if they replace the old ones, compute the results again: %s",
			phrase.Set(rotateOff), cmdline.StartOver)))
}

// noteMarkers records which of the files are in a table with a _SUCCESS. It returns such a file if that has replaced
// others, and was accepted because nothing showed yet that a job was writing it.
func (e *Emitter) noteMarkers(files []found) (counted location, ok bool) {
	e.stale.marked = map[string]bool{}
	var marked []location
	for _, file := range files {
		table := hive.TableOf(file.path)
		if _, isKnown := e.stale.marked[table]; !isKnown {
			e.stale.marked[table] = hive.HasSucceeded(e.source.tree, table)
		}
		if e.stale.marked[table] {
			marked = append(marked, file.location)
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, file := range marked {
		f := e.parts[e.partitionOf(file.name)]
		if f == nil {
			continue
		}
		if f.job.replaces {
			return file, true
		}
		f.job.isMarked = true
	}
	return location{}, false
}

// wasMarked reports whether a table has had a _SUCCESS together with a file that has been read.
func (e *Emitter) wasMarked(table string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, f := range e.parts { // order: any file will do
		if f.job.isMarked && hive.TableOf(f.path) == table {
			return true
		}
	}
	return false
}

// findReplacement looks for a table or partition directory in which all files that were read are gone. It returns a
// new file there, or the zero value. Removing only the oldest files does not count as an overwrite.
func (e *Emitter) findReplacement(ctx context.Context, files []found) (found, error) {
	added, lost, kept := e.compareDirs(files)
	isEmptied := func(dir string) bool { return lost[dir] && !kept[dir] }
	sought := map[string]bool{}
	for _, file := range added {
		if slices.ContainsFunc(hive.DirsOf(file.path), isEmptied) {
			return file, nil
		}
		for _, dir := range hive.DirsOf(file.name) {
			if sought[dir] || kept[resolve(e.dir, dir)] {
				continue
			}
			sought[dir] = true
			if has, err := e.hasArchivedIn(ctx, dir); has || err != nil {
				return file, err
			}
		}
	}
	return found{}, nil
}

// compareDirs returns the new files. If there are any, it also returns the paths of the directories that have lost a
// file which was read, and of those that have kept a file. A file that a job has marked as replaced counts as lost. It does not
// consult the archive.
func (e *Emitter) compareDirs(files []found) (added []found, lost, kept map[string]bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, file := range files {
		if e.isNew(file) {
			added = append(added, file)
		}
	}
	if len(added) == 0 {
		return nil, nil, nil
	}
	present := infosByPath(slices.DeleteFunc(slices.Clone(files), func(file found) bool { return file.skipped }))
	lost, kept = map[string]bool{}, map[string]bool{}
	for _, f := range e.parts { // order: sets are made
		for _, dir := range hive.DirsOf(f.path) {
			if present[f.path] != nil {
				kept[dir] = true
			} else if (f.planned > 0 || f.next > 0) && e.source.matches(f.name) {
				lost[dir] = true
			}
		}
	}
	return added, lost, kept
}

// refuseIgnoredLogs fails if a path selects files within a table whose log says which of them count.
func (e *Emitter) refuseIgnoredLogs() error {
	if e.source.ignoresLog {
		return nil
	}
	for _, glob := range e.source.globs {
		if log := ignoredLog(e.source.tree, e.dir, glob); log != "" {
			return misconfigured(
				fmt.Errorf("the path %s bypasses the table's log %s, so replaced and uncommitted files would be read too", glob, log),
				phrase.Of("for Spark's streaming sink, name the table's own directory; export other tables to plain files; "+
					"to read all matching files anyway, %s", phrase.Set(ignoreLogSetting)))
		}
	}
	return nil
}

// ignoredLog returns the path of a table's transaction log if glob selects files within that table, and so bypasses the
// log. Otherwise it returns "".
func ignoredLog(tree filetree.Tree, dir, glob string) string {
	selects := false
	for glob = filepath.Clean(glob); glob != filepath.Dir(glob); glob = filepath.Dir(glob) {
		if !strings.ContainsAny(glob, meta) && !hive.IsPart(tree, resolve(dir, glob)) {
			break
		}
		selects = true
	}
	if !selects {
		return ""
	}
	return hive.LogOf(tree, resolve(dir, glob))
}
