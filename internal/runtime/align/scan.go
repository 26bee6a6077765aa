package align

import (
	"context"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

// minWindow is how many records of a partition are read ahead even if batches are smaller.
const minWindow = 1024

// scan reads ahead in each partition that has less than a batch's worth, or that may have more of the transaction that
// is next. It reports whether there was anything to read.
func (g *Group) scan(ctx context.Context, limit emitter.Limit) (grown bool, _ error) {
	limit.Records = max(limit.Records, minWindow)
	for p := range g.all() {
		p.full = int64(len(p.queue)) >= limit.Records || limit.Bytes > 0 && p.queued >= limit.Bytes
		p.full = p.full && !g.needsMore(p)
		if p.full {
			continue
		}
		r, ok := p.source.Plan(p.id, p.scanned, limit)
		if !ok {
			continue
		}
		err := p.source.Read(ctx, r, func(c *batch.Chunk) error {
			for i := range c.Records {
				if err := g.note(ctx, p, &c.Records[i]); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return false, err
		}
		p.scanned, grown = r.End, true
	}
	for _, s := range g.sources {
		g.noteStatus(s)
	}
	return grown, nil
}

// noteStatus notes what a source says about its partitions, now that they have been planned as far as they are read.
func (g *Group) noteStatus(s *source) {
	s.sequence = false
	for _, st := range s.Status() {
		if p := g.partitions[st.Partition]; p != nil {
			p.atEnd, s.sequence = st.AtEnd && p.scanned >= st.End || st.Dormant, s.sequence || st.Dormant
		}
	}
}

// needsMore reports whether a partition must be read beyond the usual limit, because its queue has only records of the
// next transaction to commit, and that transaction is incomplete.
func (g *Group) needsMore(p *partition) bool {
	t := p.first()
	return t != nil && p.otherThan(t) == nil && !g.isComplete(t) && p.queued <= g.cfg.MaxBytes &&
		slices.ContainsFunc(g.commits(), func(c *partition) bool { return c.first() == t })
}

// note adds a record to the queue of its partition.
func (g *Group) note(ctx context.Context, p *partition, r *batch.Record) (err error) {
	queued := record{offset: r.Offset, bytes: int64(len(r.Key) + len(r.Value))}
	if p.source.commits {
		queued.tx, err = g.noteCommit(p, r)
	} else {
		queued.tx, err = g.noteEvent(ctx, p, r)
	}
	if queued.tx != nil {
		p.latest = queued.tx
	}
	p.queue = append(p.queue, queued)
	p.queued += queued.bytes
	return err
}

func (g *Group) noteCommit(p *partition, r *batch.Record) (*transaction, error) {
	c, err := p.source.reader.Commit(r)
	t := g.transaction(key{p.server, c.ID})
	if t != nil && !t.ended {
		t.ended, t.counts = true, c.Counts
		t.extend(p, r.Offset)
	}
	return t, err
}

func (g *Group) noteEvent(ctx context.Context, p *partition, r *batch.Record) (*transaction, error) {
	s := p.source
	m, err := s.reader.Event(r)
	if err != nil || m.Table == "" {
		return nil, err
	}
	if err := g.noteServer(ctx, m); err != nil {
		return nil, err
	}
	g.noteTopic(stream{m.Server, m.Table}, p.id.Topic)
	t, known := g.transaction(g.servers.keyOf(m)), slices.Index(s.seen, m.Table)
	if known < 0 {
		if t == nil && m.ID != "" && !s.reads(m.Table) {
			g.cfg.Logger.Warn("a source transaction has been applied without its events for a table, because nothing showed "+
				"that the source reads it; list such tables "+underTables.Spell(g.cfg.Speller),
				"source", s.ID(), "table", m.Table)
		}
		if err := g.cfg.Learn(ctx, s.ID(), len(s.seen), strings.Clone(m.Table)); err != nil {
			return nil, err
		}
		known = len(s.seen)
		s.seen = append(s.seen, strings.Clone(m.Table))
	}
	if t != nil && t.add(p, r.Offset, s.seen[known], m.Order) {
		t.bytes += int64(len(r.Key) + len(r.Value))
	}
	return t, nil
}

// transaction returns the open transaction with a key, or nil if its ID is empty or has been applied.
func (g *Group) transaction(k key) *transaction {
	t := g.open[k]
	if t == nil && k.id != "" && !g.applied.has(k.hash()) {
		t = &transaction{key: key{strings.Clone(k.server), strings.Clone(k.id)}, seen: g.now}
		g.open[t.key] = t
	}
	return t
}
