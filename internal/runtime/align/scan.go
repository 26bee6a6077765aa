package align

import (
	"context"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

// minReadAhead is the lowest limit on the number of records that scan reads ahead in a partition. It applies when
// batches are smaller.
const minReadAhead = 1024

// scan reads ahead in the partitions, and queues their records. It skips a partition whose queue already fills a batch,
// unless the next transaction to commit may need more of that partition's records. It reports whether it has read
// anything.
func (g *Group) scan(ctx context.Context, limit emitter.Limit) (grown bool, _ error) {
	limit.Records = max(limit.Records, minReadAhead)
	for p := range g.all() {
		fillsBatch := int64(len(p.queue)) >= limit.Records || limit.Bytes > 0 && p.queued >= limit.Bytes
		p.full = fillsBatch && !g.needsMore(p)
		if p.full {
			continue
		}
		r, ok := p.source.Plan(p.id, p.scanned, limit)
		if !ok {
			continue
		}
		p.source.reader.SetLookups(&schemaid.Lookups{Context: ctx, Topic: p.id.Topic})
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
		p.scanned = r.End
		grown = true
	}
	for _, s := range g.sources {
		g.noteStatus(s)
	}
	return grown, nil
}

// noteStatus updates two facts from the source's status after a scan: which partitions have been scanned to their end,
// and whether the source reads its partitions one after another.
func (g *Group) noteStatus(s *source) {
	s.sequence = false
	for _, st := range s.Status() {
		if p := g.partitions[st.Partition]; p != nil {
			scannedAll := st.AtEnd && p.scanned >= st.End
			p.atEnd = scannedAll || st.Dormant
			s.sequence = s.sequence || st.Dormant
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
	t := g.transaction(g.servers.keyOf(m))
	tableIndex := slices.Index(s.seen, m.Table)
	if tableIndex < 0 {
		if t == nil && m.ID != "" && !s.reads(m.Table) {
			g.cfg.Logger.Warn("a source transaction has been applied without its events for a table, because nothing showed "+
				"that the source reads it; list such tables "+underTables.Spell(g.cfg.Speller),
				"source", s.ID(), "table", m.Table)
		}
		if err := g.cfg.Learn(ctx, s.ID(), len(s.seen), strings.Clone(m.Table)); err != nil {
			return nil, err
		}
		tableIndex = len(s.seen)
		s.seen = append(s.seen, strings.Clone(m.Table))
	}
	if t != nil && t.add(p, r.Offset, s.seen[tableIndex], m.Order) {
		t.bytes += int64(len(r.Key) + len(r.Value))
	}
	return t, nil
}

// transaction returns the open transaction with key k, and creates it if this is its first record. It returns nil if
// the ID is empty or the transaction has already been applied.
func (g *Group) transaction(k key) *transaction {
	t := g.open[k]
	if t == nil && k.id != "" && !g.applied.has(k.hash()) {
		t = &transaction{key: key{strings.Clone(k.server), strings.Clone(k.id)}, seen: g.now}
		g.open[t.key] = t
	}
	return t
}
