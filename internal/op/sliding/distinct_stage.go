package sliding

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/roworder"
)

// maxCountSteps is how many steps a countingStage collects before it sends their counts.
const maxCountSteps = 4096

// countingStage adds up the new values of each group by window, and sends the counts to the aggregate. Keys arrive in
// order, so the values of a group are adjacent.
type countingStage struct {
	Distinct
	windows   Windows
	out       []*plan.Deltas
	afterRows []byte // the order key of its deltas

	group []byte
	steps []countStep

	counts, negated     []int64 // by function
	cells, inverse, buf []byte
}

// countStep says that a function has one value more or less from a window on.
type countStep struct {
	window   int64
	function int32
	change   int32
}

// Begin implements plan.StageTask.
func (s *countingStage) Begin(tc *plan.TaskContext) error {
	s.out = tc.Out
	s.afterRows = roworder.AppendTask(s.afterRows[:0], tc.Stage, tc.Shard)
	s.steps = s.steps[:0]
	s.counts = append(s.counts[:0], make([]int64, len(s.Schema.Values))...)
	return nil
}

// Row implements plan.StageTask.
func (s *countingStage) Row(key, occurrence []byte) error {
	function, span, err := readOccurrence(occurrence, len(s.counts))
	if err != nil {
		return err
	}
	if len(s.steps) >= maxCountSteps || !bytes.HasPrefix(key, s.group) {
		if err := s.End(); err != nil {
			return err
		}
	}
	if len(s.steps) == 0 {
		if err := s.openGroup(key); err != nil {
			return err
		}
	}
	s.steps = append(s.steps, countStep{span.From, int32(function), 1}, countStep{span.To, int32(function), -1})
	return nil
}

func (s *countingStage) openGroup(key []byte) (err error) {
	rest := key
	for range len(s.Schema.Key) - 1 {
		if _, rest, err = value.ViewKey(rest); err != nil {
			return err
		}
	}
	s.group = append(s.group[:0], key[:len(key)-len(rest)]...)
	return nil
}

// End implements plan.StageTask. It sends the counts of the current group.
func (s *countingStage) End() error {
	slices.SortFunc(s.steps, func(a, b countStep) int { return cmp.Compare(a.window, b.window) })
	values := 0
	for i, step := range s.steps {
		s.counts[step.function] += int64(step.change)
		values += int(step.change)
		if i+1 == len(s.steps) || s.steps[i+1].window == step.window || values == 0 {
			continue
		}
		if err := s.send(Span{step.window, s.steps[i+1].window}); err != nil {
			return err
		}
	}
	s.steps = s.steps[:0]
	return nil
}

// send adds s.counts to each window of a span.
func (s *countingStage) send(span Span) (err error) {
	s.cells = s.AppendCells(s.cells[:0], s.counts)
	if s.Results.HidesOpen {
		return s.sendHidden(span)
	}
	for number := span.From; number < span.To && err == nil; number++ {
		s.buf = s.windows.AppendRowKey(s.buf[:0], number, s.group)
		if s.Ordered {
			err = s.out[s.Slot].AddOrdered(s.buf, s.afterRows, s.cells)
		} else {
			err = s.out[s.Slot].Add(s.buf, s.cells)
		}
	}
	return err
}

// sendHidden sends s.cells to the exchange of NewExchange. The rows with these values have announced the windows.
func (s *countingStage) sendHidden(span Span) error {
	s.negated = s.negated[:0]
	for _, n := range s.counts {
		s.negated = append(s.negated, -n)
	}
	s.inverse = s.AppendCells(s.inverse[:0], s.negated)
	s.buf = delta{span: span, cells: s.cells, inverse: s.inverse}.append(s.buf[:0])
	return s.out[s.Slot-1].Add(s.group, s.buf)
}
