package file

import (
	"context"
	"errors"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/txstate"
)

// The engine moves the positions of deleted files to an archive on disk, and the emitter forgets them. Before it takes a
// file for new, it recalls the archived partitions that have the file's name or content. The rest of the package then
// treats those like any other deleted file, until the next listing forgets them again.

// maxKeptDeleted is the number of deleted files up to which their positions stay in memory. Archiving takes a write.
const maxKeptDeleted = 128

// shedder implements archive.Source.
type shedder struct{ e *Emitter }

func (s shedder) Due() bool { return s.e.archiveDue.Load() }

func (s shedder) Gone() []batch.Partition {
	s.e.mu.Lock()
	defer s.e.mu.Unlock()
	s.e.archiveDue.Store(false)
	return s.e.toArchive()
}

func (s shedder) IsFinished(p batch.Position) bool { return s.e.isFinished(p) }

func (s shedder) Lost(unlisted []batch.Position) ([]batch.Position, error) {
	return s.e.findLost(unlisted)
}

func (s shedder) Tags(p batch.Position) []string { return s.e.source.tagsOf(p) }

func (s shedder) Forget(archived []batch.Partition) {
	s.e.mu.Lock()
	defer s.e.mu.Unlock()
	for _, p := range archived {
		if f := s.e.parts[p]; f != nil {
			f.archived = true
		}
	}
}

// attachArchive makes the emitter use the archive that Open's context has, if any.
func (e *Emitter) attachArchive(ctx context.Context) {
	if link := archive.FromContext(ctx); link.Attach != nil {
		e.archive = link.Reader
		e.storeUnread = link.SaveUnread
		for _, file := range link.Unread {
			e.unread[batch.Partition{Source: e.id, Topic: file.Topic, Number: file.Number}] = file.Offset
		}
		link.Attach(shedder{e})
	}
}

// requestArchiving notifies the engine if many files have been deleted. The caller holds e.mu.
func (e *Emitter) requestArchiving() {
	if e.source.isFinite { // its positions say which objects it reads, and their number cannot grow
		return
	}
	unlisted := len(e.parts) - len(e.order)
	if e.archive != nil && unlisted > maxKeptDeleted && len(e.toArchive()) > maxKeptDeleted {
		e.archiveDue.Store(true)
		e.signal()
	}
}

// toArchive returns the deleted files whose positions are current, in partition order. It leaves out one file of each
// sink, from which findOwnOutput learns that the source reads that sink. The caller holds e.mu.
func (e *Emitter) toArchive() []batch.Partition {
	var gone []batch.Partition
	for id, f := range e.parts { // order: sorted below
		if f.isUnlisted() && !f.archived {
			gone = append(gone, id)
		}
	}
	sorting.Sort(gone, batch.Partition.Compare)
	kept := map[ownoutput.Files]bool{}
	return slices.DeleteFunc(gone, func(id batch.Partition) bool {
		prefix, isOutput := ownoutput.SinkPrefix(id.Topic)
		if !isOutput || e.parts[id].acked == 0 {
			return false
		}
		dirs := hive.DirsOf(id.Topic)
		sink := ownoutput.Files{Dir: dirs[len(dirs)-1], Prefix: prefix}
		isFirst := !kept[sink]
		kept[sink] = true
		return isFirst
	})
}

// dropArchived forgets the deleted files whose positions are in the archive. The caller holds e.looking, so that no
// listing loses a partition that it has already looked for.
func (e *Emitter) dropArchived() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.parts) == len(e.order) {
		return
	}
	before := len(e.parts)
	for id, f := range e.parts { // order: the files are independent
		if f.archived && f.isUnlisted() && e.pinned[f] == nil {
			delete(e.parts, id)
			delete(e.recorded, id)
		}
	}
	if len(e.parts) == before {
		return
	}
	// A map never shrinks, so it is replaced.
	e.parts = maps.Collect(maps.All(e.parts)) // order: a map is made
	e.order = slices.Clone(e.order)
	begun := map[string]bool{}
	for id := range e.parts { // order: a set is made
		if e.begun[id.Topic] {
			begun[id.Topic] = true
		}
	}
	e.begun = begun
}

// recallNamed recalls the partitions of listed files. A log has several generations, which recallGenerations finds, so
// its name only decides whether it is skipped.
func (e *Emitter) recallNamed(ctx context.Context, files []found) error {
	if e.archive == nil {
		return nil
	}
	for _, file := range files {
		if file.info == nil || e.rotates() && !file.skipped {
			continue
		}
		if err := e.recall(ctx, e.partitionOf(file.name)); err != nil {
			return err
		}
	}
	return nil
}

// recallGenerations recalls the generations that the files without one may continue or repeat. It also recalls the last
// generation of their logs, from which a new one takes its number.
func (e *Emitter) recallGenerations(ctx context.Context, files []*logFile) error {
	if e.archive == nil {
		return nil
	}
	for _, file := range files {
		if file.owner != nil {
			continue
		}
		for _, log := range slices.Compact([]string{file.name, file.log, file.like}) {
			if err := e.adopt(e.archive().LastArchived(ctx, e.id, log)); err != nil {
				return err
			}
		}
		// Only a rotated file can be a partial copy of a generation that is gone: see isCopy.
		if err := e.recallRepeated(ctx, file.path, file.rotated()); err != nil {
			return err
		}
	}
	return nil
}

// recallRepeated recalls the partitions with whose content a file begins. withHeads adds the generations that share only
// their first records with it.
func (e *Emitter) recallRepeated(ctx context.Context, path string, withHeads bool) error {
	if e.archive == nil {
		return nil
	}
	index, err := e.archive().OpenIndex(ctx, e.id)
	if err != nil {
		return unreadableArchive(err)
	}
	repeated, err := e.source.findTagged(ctx, path, index, withHeads)
	if err := errors.Join(err, index.Close()); err != nil {
		return unreadableArchive(err)
	}
	for _, id := range repeated {
		if err := e.recall(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

func (e *Emitter) recall(ctx context.Context, id batch.Partition) error {
	e.mu.Lock()
	isKnown := e.parts[id] != nil
	e.mu.Unlock()
	if isKnown {
		return nil
	}
	return e.adopt(e.archive().Archived(ctx, id))
}

// adopt creates the partition for the result of a lookup in the archive, unless it exists.
func (e *Emitter) adopt(at txstate.SavedPosition, found bool, err error) error {
	if err != nil {
		return unreadableArchive(err)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if !found || e.parts[at.Partition] != nil {
		return nil
	}
	if err := e.restore(at.Position); err != nil {
		return err
	}
	e.parts[at.Partition].archived = true
	return nil
}

// hasArchivedIn reports whether records were read from an archived file that has dir among its hive.DirsOf. dir is
// spelled as in the source's paths.
func (e *Emitter) hasArchivedIn(ctx context.Context, dir string) (bool, error) {
	if e.archive == nil {
		return false, nil
	}
	prefix := strings.TrimSuffix(filepath.ToSlash(dir), "/") + "/"
	if dir == "." {
		prefix = ""
	}
	for from := prefix; ; {
		at, found, err := e.archive().NextArchived(ctx, e.id, from)
		switch {
		case err != nil:
			return false, unreadableArchive(err)
		case !found || !strings.HasPrefix(at.Topic, prefix):
			return false, nil
		case !slices.Contains(hive.DirsOf(at.Topic), dir): // skip the whole subdirectory, which is no partition
			from = max(at.Topic+"\x00", string(enc.PrefixEnd([]byte(path.Dir(at.Topic)+"/"))))
		case at.Next == 0:
			from = at.Topic + "\x00"
		default:
			return true, nil
		}
	}
}

// unreadableArchive classifies an error of the store. Unless the store is corrupt, the engine is reopening it.
func unreadableArchive(err error) error {
	if batch.CodeOf(err) == batch.CodeStoreDamaged {
		return err
	}
	return batch.NewError(batch.Transient, batch.CodeUnavailable, "open", err, "")
}
