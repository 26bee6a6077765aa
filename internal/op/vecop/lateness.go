package vecop

import (
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
)

// A row that has waited for the watermark is never late, although the watermark has passed it. The stage after a lookup, a
// join or a shuffle can have such rows among others that can be late. The two never share a block.

// watermark returns the watermark by which the rows of the block are late for an operator that works in event time.
func (t *task) watermark(of *stages.Operator) plan.Watermark {
	if !t.stage.CanBeLate || t.neverLate {
		return plan.NoWatermark
	}
	return t.tc.Watermark(of.TimeSources)
}

// needsNewBlock reports whether a row differs from those of the block in whether it can be late.
func (t *task) needsNewBlock(neverLate bool) bool {
	return neverLate != t.neverLate && t.stage.CanBeLate
}

// startOtherBlock ends the block by calling flush, and prepares the steps for the opposite value of neverLate.
func (t *task) startOtherBlock(flush func() error) error {
	if err := flush(); err != nil {
		return err
	}
	t.neverLate = !t.neverLate
	for _, changed := range t.onWatermarkChange {
		changed()
	}
	return nil
}

// splitBlock starts a new block if the next row needs one.
func (s *stage) splitBlock(neverLate bool) error {
	if !s.t.needsNewBlock(neverLate) {
		return nil
	}
	return s.t.startOtherBlock(s.flush)
}
