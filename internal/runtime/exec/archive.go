package exec

import (
	"context"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/txstate"
)

// The planner moves the positions of deleted files to the store's archive, and back if a file returns. Both change the
// event times that one batch passes to the next, so they happen only while no batch is in flight.
//
// A replay loads all positions and archives none. It computes the same watermarks, because the batches of a source with
// an archive list their active partitions, which makes every other partition idle: see chooseIdle.

// archivedPerWrite bounds the size of one write, as when an earlier release has left a long list of deleted files.
const archivedPerWrite = 4096

func (e *env) archive() archive.Store { return e.db().Store().(archive.Store) }

// load returns what the executor continues from.
func (e *env) load(ctx context.Context) (txstate.Snapshot, error) {
	if e.cfg.replaying() {
		return archive.LoadAll(ctx, e.db().Store())
	}
	return e.db().Store().Load(ctx)
}

// sourcesWithArchive returns the set of the plan's sources that have positions which load leaves out.
func (e *env) sourcesWithArchive(ctx context.Context) (map[string]bool, error) {
	sources := map[string]bool{}
	if e.cfg.replaying() {
		return sources, nil
	}
	for _, s := range e.plan.Sources {
		has, err := e.archive().HasArchive(ctx, s.ID)
		if err != nil {
			return nil, err
		}
		sources[s.ID] = has
	}
	return sources, nil
}

// archiveLinkFor returns the link with which a source is opened.
func (p *planner) archiveLinkFor(source string) archive.Link {
	if p.cfg.replaying() {
		return archive.Link{}
	}
	return archive.Link{
		Reader: func() archive.Reader { return p.archive() },
		Attach: func(s archive.Source) { p.shedding[source] = s },

		SaveUnread: func(ctx context.Context, files []archive.Unread) error { return p.saveUnread(ctx, source, files) },
	}
}

// awaitsCommits reports whether batches are in flight. If so, the next commit signals.
func (p *planner) awaitsCommits() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, flying := p.line.state()
	p.waiting = p.waiting || flying > 0
	return flying > 0
}

// archiveGone archives the partitions that have disappeared. waits is true if it must be called again after a commit.
func (p *planner) archiveGone(ctx context.Context) (waits bool, _ error) {
	for source, s := range p.shedding { // order: the sources are independent
		_, isLoading := p.loading[source]
		_, isAdded := p.added[source]
		if !s.Due() || isLoading || isAdded { // loading needs the cursors of the partitions with which it began
			continue
		}
		if p.awaitsCommits() {
			return true, nil
		}
		if head, _ := p.line.state(); p.line.record(head.Txid+1) != nil { // that batch may depend on any of them
			return false, nil
		}
		if err := p.archiveFrom(ctx, source, s); err != nil {
			return false, err
		}
	}
	return false, nil
}

func (p *planner) archiveFrom(ctx context.Context, source string, s archive.Source) error {
	kept := extremes(p.line.point(0).Positions, source)
	var archived []batch.Partition
	defer func() {
		p.forget(source, archived)
		s.Forget(archived)
	}()
	for chunk := range slices.Chunk(s.Gone(), archivedPerWrite) {
		var entries []archive.Entry
		var done []batch.Partition
		for _, part := range chunk {
			switch at, isCurrent := p.line.position(part); {
			case !isCurrent: // a write that reported failure has archived it
				done = append(done, part)
			case at.Joined != 0 && !slices.Contains(kept, part):
				entries = append(entries, archive.Entry{SavedPosition: at, Tags: s.Tags(at.Position)})
				done = append(done, part)
			}
		}
		if len(entries) > 0 {
			if err := p.archive().Archive(ctx, entries); err != nil {
				return err
			}
		}
		archived = append(archived, done...)
	}
	return nil
}

// extremes returns the partitions of a source that must stay current: see package archive.
func extremes(all []txstate.SavedPosition, source string) []batch.Partition {
	all = slices.DeleteFunc(all, func(at txstate.SavedPosition) bool { return at.Source != source || at.Joined == 0 })
	if len(all) == 0 {
		return nil
	}
	latest := all[0]
	last := all[0]
	first := all[0]
	for _, at := range all {
		if at.EventTime > latest.EventTime {
			latest = at
		}
		if at.Txid > last.Txid {
			last = at
		}
		if at.Joined < first.Joined {
			first = at
		}
	}
	return []batch.Partition{latest.Partition, last.Partition, first.Partition}
}

// forget drops archived partitions from memory. No batch is in flight.
func (p *planner) forget(source string, archived []batch.Partition) {
	if len(archived) == 0 {
		return
	}
	p.remote.Forget(archived)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, part := range archived {
		delete(p.cursors, part)
	}
	p.cursors = maps.Collect(maps.All(p.cursors)) // order: a map is made, because the old one never shrinks
	p.line.forget(archived)
	p.log.Debug("the positions of deleted files have been archived", "source", source, "files", len(archived))
}

// restoreReturned makes the positions of the archived partitions among starts current. waits is true if it must be
// called again after a commit.
func (p *planner) restoreReturned(ctx context.Context, source string, starts []batch.Position) (waits bool, _ error) {
	if p.shedding[source] == nil {
		return false, nil
	}
	var returned []txstate.SavedPosition
	for _, start := range starts {
		if _, isCurrent := p.line.position(start.Partition); isCurrent {
			continue
		}
		at, found, err := p.archive().Archived(ctx, start.Partition)
		if err != nil {
			return false, err
		}
		if found {
			returned = append(returned, at)
		}
	}
	if len(returned) == 0 {
		return false, nil
	}
	if p.awaitsCommits() {
		return true, nil
	}
	if err := p.archive().SetCurrent(ctx, returned); err != nil {
		return false, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, at := range returned {
		p.setCursor(at)
	}
	p.line.restore(returned, p.hasEventTime(source))
	return false, nil
}

// archivedOffset returns the offset of an archived partition. It returns 0 if there is none, or if the store cannot be
// read, which the next batch reports.
func (e *env) archivedOffset(p batch.Partition) int64 {
	at, _, _ := e.archive().Archived(context.Background(), p)
	return at.Next
}
