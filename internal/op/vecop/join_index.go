package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/plan"
)

// indexSender sends each row of a table to a rel.JoinIndex once, however many of the index's inputs it has reached.
type indexSender struct {
	changeSender
	inputs []*indexStep
	masks  []uint64 // for each row of the block, the bits of the inputs that it has reached

	// The columns from which the rows with the mask selected are sent.
	selected     uint64
	keys, fields []*vec.Column
	id           []byte
}

// indexStep is one input of a rel.JoinIndex. Its columns have values only in the rows that reach it.
type indexStep struct {
	site
	out          *indexSender
	bit          uint64
	keys, fields []*vec.Column
}

func newIndexStep(at site, d *stages.Step, x *rel.JoinIndex) *indexStep {
	s := &indexStep{
		site: at, bit: 1 << x.Bits[slices.Index(x.Inputs, d.Input)],
		keys: at.f.columns(d.Input.Key), fields: at.f.columns(d.Input.Fields),
	}
	s.out = collectorOf(at.t, d.To, func() *indexSender {
		return &indexSender{changeSender: changeSender{t: at.t, to: d.To}, fields: make([]*vec.Column, max(len(s.fields), 1))}
	})
	s.out.inputs = append(s.out.inputs, s)
	return s
}

func (s *indexStep) run(sel []int32) []int32 {
	if len(s.out.masks) == 0 {
		s.out.masks = vec.Extend(s.out.masks, s.f.rows.N)
	}
	for _, i := range sel {
		s.out.masks[i] |= s.bit
	}
	return nil
}

func (s *indexSender) endBlock() {
	l := &s.rows
	for i, mask := range s.masks {
		if mask == 0 {
			continue
		}
		s.selectColumns(mask)
		record, keyStart := &s.t.records[i], len(l.keys)
		l.keys = s.appendKey(l.keys, s.keys, i)
		s.id = join.AppendRowID(s.id[:0], l.keys[keyStart:], record.Key)
		s.start(true, int32(i))
		l.data = vec.AppendRow(join.AppendSharedHead(l.data, mask, s.id), s.fields, i)
		l.add(record.Offset, 0)
	}
	if len(l.rows) > 0 {
		s.t.countSent(s.to.Slot, len(l.rows))
	}
	s.masks = s.masks[:0]
	s.changeSender.endBlock()
}

// selectColumns takes the key and each field from an input in the mask. A field that none of them has is null.
func (s *indexSender) selectColumns(mask uint64) {
	if mask == s.selected {
		return
	}
	s.selected = mask
	clear(s.fields)
	for _, in := range s.inputs {
		if mask&in.bit == 0 {
			continue
		}
		s.keys = in.keys
		for n, c := range in.fields {
			if c != nil {
				s.fields[n] = c
			}
		}
	}
}

// sharedSideStep sends the changes of a join.SharedSide to its join, unless that has no row which they could match. A load
// thus sorts the rows of a table once for each index, not once for each join.
type sharedSideStep struct {
	*changeStep
	joinRows string // the state with the join's other side
}

func newSharedSideStep(s *changeStep) *sharedSideStep {
	return &sharedSideStep{s, plan.RoleIndex.Of(s.out.to.State.Name)}
}

func (s *sharedSideStep) run(sel []int32) []int32 {
	if wasEmpty := s.t.tc.WasEmpty; wasEmpty != nil && s.out.to.Retractor == nil && wasEmpty(s.joinRows) {
		return nil
	}
	l := &s.out.rows
	for _, i := range sel {
		record, keyStart := &s.t.records[i], len(l.keys)
		l.keys = s.out.appendKey(l.keys, s.keys, int(i))
		s.out.start(true, i)
		l.data = vec.AppendRow(s.head(l.data, i), s.columns, int(i))
		l.data = join.AppendRowID(l.data, l.keys[keyStart:], record.Key)
		l.add(record.Offset, s.path)
	}
	return nil
}
