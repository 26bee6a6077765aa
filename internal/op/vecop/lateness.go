package vecop

import (
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
)

// A row that has waited for the watermark is never late, although the watermark has passed it. The stage after a lookup, a
// join or a shuffle can have such rows among others that can be late. Each of its blocks has rows of only one kind.

// watermark returns the watermark by which the rows of the block are late for an operator that works in event time.
func (t *task) watermark(of *stages.Operator) plan.Watermark {
	if !t.stage.CanBeLate || t.hasWaited {
		return plan.NoWatermark
	}
	return t.tc.Watermark(of.TimeSources)
}

// startsOtherKind reports whether the block must end before a row that has waited, or that has not.
func (t *task) startsOtherKind(hasWaited bool) bool {
	return hasWaited != t.hasWaited && t.stage.CanBeLate
}

// switchKind ends the block by calling flush, and prepares the steps for rows of the other kind.
func (t *task) switchKind(flush func() error) error {
	if err := flush(); err != nil {
		return err
	}
	t.hasWaited = !t.hasWaited
	for _, read := range t.readMarks {
		read()
	}
	return nil
}

// expect prepares the block for a row that has waited, or that has not.
func (s *stage) expect(hasWaited bool) error {
	if !s.t.startsOtherKind(hasWaited) {
		return nil
	}
	return s.t.switchKind(s.flush)
}
