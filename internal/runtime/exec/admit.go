package exec

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/client/archive"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/internal/cluster/remote"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// marker is the position that records that a source has been opened, even if it had no partition then. Partitions
// that appear later are read from their beginning, whatever the start policy says.
func marker(source string) batch.Partition { return batch.Partition{Source: source} }

func isMarker(p batch.Partition) bool { return p.Topic == "" }

// open loads the static tables and opens the sources at their saved positions.
func (p *planner) open(ctx context.Context, saved []txstate.SavedPosition) (err error) {
	if p.tables, err = loadTables(ctx, p.env); err != nil {
		return err
	}
	if err := p.openInboxes(ctx, saved); err != nil {
		return err
	}
	for _, s := range p.plan.Sources {
		em, err := p.openSource(ctx, s, saved)
		if err != nil {
			return err
		}
		p.sources.add(em)
	}
	if !p.cfg.replaying() {
		if err := p.refuseLost(ctx, saved); err != nil { // before archiveGone, which would hide them
			return err
		}
		p.aligner().beginAligning(saved)
		if err := p.beginLoading(ctx, saved); err != nil {
			return err
		}
		if _, err := p.archiveGone(ctx); err != nil {
			return err
		}
		p.warnUnlisted(saved)
		if err := p.findFirstBatch(ctx, saved); err != nil {
			return err
		}
		if err := p.openTiming(ctx); err != nil {
			return err
		}
	}
	for _, in := range p.sources.inboxes {
		in.Start()
	}
	p.sources.signal()
	return nil
}

func (p *planner) openSource(ctx context.Context, s *plan.Source, saved []txstate.SavedPosition) (em emitter.Emitter, err error) {
	em = cmp.Or(p.sources.inboxes.emitter(s.ID), p.newPosts(s, saved))
	if em == nil {
		if em, err = p.cfg.newEmitter(s); err != nil {
			return nil, err
		}
	}
	if p.remote != nil {
		d, err := remote.Distributed(em)
		if err != nil {
			return nil, errors.Join(err, em.Close(ctx))
		}
		d.PlanOnly()
	}
	first := true
	var mine []batch.Position
	for _, at := range saved {
		if at.Source != s.ID {
			continue
		}
		first = false
		if !isMarker(at.Partition) {
			mine = append(mine, at.Position)
		}
	}
	if r, ok := em.(emitter.Resuming); ok {
		r.Recorded(p.line.recordedRanges(s.ID))
	}
	var leftOut []string
	own := p.ownOutputFor(s, saved)
	own.NoteLeftOut = func(topic string) { leftOut = append(leftOut, topic) }
	link := p.archiveLinkFor(s.ID)
	if link.Unread, err = savedUnread(s.ID, saved); err != nil {
		return nil, errors.Join(err, em.Close(ctx))
	}
	opening := archive.NewContext(ownoutput.NewContext(ctx, own), link)
	starts, err := em.Open(opening, mine, first)
	if err == nil {
		_, err = p.restoreReturned(ctx, s.ID, starts) // no batch is in flight yet
	}
	if err != nil {
		return nil, errors.Join(err, em.Close(ctx))
	}
	if first && (p.cfg.Overrides.Mark == nil || p.cfg.Overrides.Mark(s.ID)) {
		starts = append(starts, batch.Position{Partition: marker(s.ID), LeaderEpoch: batch.NoEpoch})
	}
	if !p.cfg.replaying() {
		starts = append(starts, leftOutMarks(s.ID, own.LeftOut, leftOut)...)
	}
	if err := p.admit(ctx, em, starts); err != nil {
		return nil, errors.Join(err, em.Close(ctx))
	}
	return em, nil
}

// admitDiscovered admits the partitions that appeared since the last batch, and reports a source that has failed.
// waits is true if some can be admitted only after the batches in flight have committed.
func (p *planner) admitDiscovered(ctx context.Context) (waits bool, _ error) {
	for _, in := range p.sources.inboxes { // their emitters do not signal
		if err := in.Err(); err != nil {
			return false, err
		}
	}
	for _, i := range p.awake {
		em := p.sources.emitters[i]
		if err := em.Err(); err != nil {
			return false, err
		}
		p.appeared[i] = append(p.appeared[i], em.Discovered()...)
		if waits, err := p.restoreReturned(ctx, em.ID(), p.appeared[i]); waits || err != nil {
			return waits, err
		}
		if err := p.admit(ctx, em, p.appeared[i]); err != nil {
			return false, err
		}
		p.appeared[i] = nil
		p.sources.unheeded[i].Store(0)
	}
	return false, nil
}

// admit makes the start offsets of new partitions durable, then lets the emitter read them.
func (p *planner) admit(ctx context.Context, em emitter.Emitter, starts []batch.Position) error {
	if len(starts) == 0 {
		return nil
	}
	// An earlier write may have reported failure and still be durable, in which case Reopen has loaded it. A deleted file
	// that returns has a position too.
	canReturn := p.shedding[em.ID()] != nil
	fresh := slices.DeleteFunc(slices.Clone(starts), func(at batch.Position) bool {
		saved, ok := p.line.position(at.Partition)
		return ok && (canReturn || saved.Txid == 0 && saved.Position == at)
	})
	if len(fresh) > 0 {
		if err := p.db().Store().Admit(ctx, fresh); err != nil {
			return err
		}
	}
	p.mu.Lock()
	for _, at := range fresh {
		if !isMarker(at.Partition) {
			p.line.admit(at)
			p.setCursor(txstate.AdmittedAt(at))
			p.joining = append(p.joining, at)
		}
	}
	sorting.Sort(p.joining, byPartition)
	p.mu.Unlock()
	var partitions []batch.Position
	for _, at := range starts {
		if !isMarker(at.Partition) {
			p.logStart(at)
			partitions = append(partitions, at)
		}
	}
	em.Admit(partitions)
	return nil
}

// warnUnlisted logs the saved positions that no source reads, unless they have just been archived, or are those
// of files that were read to their end and deleted.
func (p *planner) warnUnlisted(saved []txstate.SavedPosition) {
	listed := map[batch.Partition]bool{}
	for _, em := range p.sources.emitters {
		for _, part := range em.Partitions() {
			listed[part] = true
		}
	}
	for _, at := range saved {
		isUnused := p.plan.Import() != nil || slices.Contains(p.plan.Following.Unused, at.Source)
		_, isCurrent := p.line.position(at.Partition)
		if !isCurrent || listed[at.Partition] || isUnused {
			continue
		}
		if s := p.shedding[at.Source]; s != nil && s.IsFinished(at.Position) {
			continue
		}
		p.log.Warn("a partition with a saved position is not listed any more, and may have unread records; its position is kept",
			"source", at.Source, "topic", at.Topic, "partition", at.Number, "offset", at.Next)
	}
}

// logStart logs the position at which a new partition is read.
func (p *planner) logStart(at batch.Position) {
	if slices.Contains(p.plan.DatabaseTables(), at.Source) {
		p.log.Info("reading begins", "source", at.Source)
		return
	}
	p.log.Info("reading begins", "source", at.Source, "topic", at.Topic, "partition", at.Number, "offset", at.Next)
}
