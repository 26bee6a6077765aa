package vecop

import (
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/op/topn"
	"github.com/tridentd/tridentd/internal/plan"
)

// topStep is the changeStep of a top_n over append-only rows. It sends only the rows that may get a rank.
type topStep struct {
	*changeStep
	top    *rel.TopN
	order  []*vec.Column
	filter topn.Filter
	key    []byte
	values []byte
	sel    []int32
}

func newTopStep(s *changeStep, to *rel.TopN) *topStep {
	filter := topn.Filter{N: to.Offset + to.Rows, Order: to.Order.Descending}
	return &topStep{changeStep: s, top: to, order: s.columns[:len(to.Order.Descending)], filter: filter}
}

func (s *topStep) begin(*plan.TaskContext) { s.filter.Reset() }

func (s *topStep) run(sel []int32) []int32 {
	s.sel = s.sel[:0]
	for _, i := range sel {
		if s.top.Closes != nil && s.rejectsLate(i) {
			continue
		}
		s.key, s.values = s.out.appendKey(s.key[:0], s.keys, int(i)), vec.AppendRow(s.values[:0], s.order, int(i))
		if s.top.Ranking == rel.DenseRank || s.filter.Admits(s.key, s.values) {
			s.sel = append(s.sel, i)
		}
	}
	return s.changeStep.run(s.sel)
}

// rejectsLate rejects a row whose window has closed, and reports whether it has.
func (s *topStep) rejectsLate(i int32) bool {
	end, mark := topn.ClosingTime(s.keys[0].Int[i], *s.top.Closes), s.t.watermark(s.out.to)
	if mark.Closed(end) {
		s.t.rejectLate(s.out.to, s.f.records[i], s.label, mark.Delay(end-1),
			"the window that ended at "+plan.TimeText(end)+" had closed: watermark "+plan.TimeText(int64(mark)))
	}
	return mark.Closed(end)
}
