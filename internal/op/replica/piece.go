package replica

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/internal/plan"
)

// Most records become deltas without regard to earlier ones, so the chunks of a large range can be parsed in parallel.
// Each is copied to a piece, which a helper task parses. The source's task then takes the deltas in the order of the
// chunks.
//
// A helper gives up at any record that leaves more than deltas: a truncate, a suspension, a move with unchanged values,
// or a bad record. The source's task then parses that piece itself. So the output and the first error are exactly those
// of a task that works alone.

// A chunk outside these bounds is not worth a goroutine, or is too large to copy.
const (
	minPieceBytes = 4 << 10
	maxPieceBytes = 512 << 10
)

// piece is an pool.Job that parses one chunk.
type piece struct {
	owner  *task
	helper *task

	data    []byte // the values of the records
	records []pieceRecord
	parsed  bool // the helper has the deltas of all records
}

// pieceRecord is much smaller than a batch.Record, and has no pointers.
type pieceRecord struct {
	offset   int64
	from, to uint32 // the range of the record's value in piece.data
}

// Delegate implements the source stage's delegating task.
func (t *task) Delegate(c *batch.Chunk) pool.Job {
	size := 0
	for i := range c.Records {
		size += len(c.Records[i].Value)
	}
	if c.Fields == nil || size < minPieceBytes || size > maxPieceBytes || t.followsMoves() {
		return nil
	}
	p, ok := t.pieces.Get()
	if !ok {
		p = t.newPiece()
	}
	p.helper.setColumns(c.Fields)
	p.helper.truncated = t.truncated
	p.data = slices.Grow(p.data[:0], size)
	p.records = slices.Grow(p.records[:0], len(c.Records))
	for i := range c.Records {
		r := &c.Records[i]
		from := len(p.data)
		p.data = append(p.data, r.Value...)
		p.records = append(p.records, pieceRecord{offset: r.Offset, from: uint32(from), to: uint32(len(p.data))})
	}
	return p
}

// followsMoves reports whether rows await values from their former keys. Any record of such a row can change that.
func (t *task) followsMoves() bool { return len(t.moves.origins) > 0 }

// targets returns the deltas for the table's two exchanges.
func (t *task) targets() []*plan.Deltas { return t.tc.Out[t.table.Slot-1 : t.table.Slot+1] }

func (t *task) newPiece() *piece {
	helper := newTask(t.table)
	helper.onUnfit = t.onUnfit
	helper.tc = &plan.TaskContext{OnBad: plan.Stop, Out: make([]*plan.Deltas, t.table.Slot+1)}
	for i, out := range t.targets() {
		own := new(plan.Deltas)
		own.Reset(out.Shards())
		helper.targets()[i] = own
	}
	return &piece{owner: t, helper: helper}
}

func (p *piece) record(i int) batch.Record {
	r := p.records[i]
	return batch.Record{Offset: r.offset, Value: p.data[r.from:r.to]}
}

// Prepare implements pool.Job.
func (p *piece) Prepare() {
	h := p.helper
	h.load = nil
	h.sent = 0
	h.moves.reset(nil)
	for _, out := range h.targets() {
		out.Reset(out.Shards())
	}
	truncated := h.truncated
	p.parsed = false
	for i := range p.records {
		r := p.record(i)
		err := h.process(&r, false)
		if err != nil || h.truncated != truncated || h.load != nil || h.followsMoves() {
			return
		}
	}
	p.parsed = true
}

// Finish implements pool.Job.
func (p *piece) Finish() error {
	t := p.owner
	defer t.pieces.Put(p)
	t.beginChunk(p.helper.columns)
	// The deltas of a table without a key name the last truncate, which an earlier piece may have changed.
	missedTruncate := len(t.keys) == 0 && p.helper.truncated != t.truncated
	if p.parsed && !missedTruncate && !t.followsMoves() {
		return t.adopt(p.helper)
	}
	for i := range p.records {
		r := p.record(i)
		if err := t.process(&r, false); err != nil {
			return err
		}
	}
	return nil
}

// adopt sends the deltas of a helper.
func (t *task) adopt(helper *task) error {
	t.sent += helper.sent
	for i, from := range helper.targets() {
		out := t.targets()[i]
		for _, d := range from.InOrder() {
			if err := out.AddAt(d.Shard(), from.Key(&d), from.Value(&d)); err != nil {
				return tooLarge(err)
			}
		}
	}
	return nil
}
