package spec

import (
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/dataflow"
	"github.com/tridentd/tridentd/internal/plan"
)

// maxTopRows bounds the rows of a top_n, all of which are read when one changes.
const maxTopRows = 10_000

func topKind() stepKind {
	return stepKind{
		field: &field{
			name: "top_n", kind: kindObject, operator: true, example: "top_n: {rows: 3, by: [price desc], per: [auction], rank: place}",
			doc: "Keeps the top N rows across batches. The stream is updating.",
			fields: []*field{
				{name: "rows", kind: kindInt, min: 1, required: true, doc: "How many rows each group keeps, at most 10,000."},
				{
					name: "by", kind: kindList, item: &field{kind: kindString}, required: true,
					doc: "The order, as for `sort`. The fields that later steps read break ties.",
				},
				{name: "per", kind: kindList, item: &field{kind: kindRef}, def: "none: one group", doc: "The fields of the group."},
				{name: "rank", kind: kindField, def: "none", doc: "The name of a field that holds the row's rank, from 1."},
			},
		},
		role: roleShuffle,
		parse: func(b *modeler, st *stepDecl, _ *node) stepOp {
			s := &topStep{forwardStep: newForwardStep(st, st.n.get("per")), order: orderOf(st, st.n.get("by"))}
			if n := st.n.get("rows"); n != nil {
				if s.rows = n.num; s.rows > maxTopRows {
					b.add(n.at, "", "rows is at most %d", maxTopRows)
				}
			}
			if n := st.n.get("rank"); n != nil && b.settable(n.text, n.at) {
				s.rank = n.text
			}
			return s
		},
	}
}

type topStep struct {
	forwardStep
	order    ordering
	rows     int64
	rank     string
	operator *dataflow.TopN
}

func (s *topStep) text() string {
	text := fmt.Sprintf("top_n %d by %s", s.rows, s.order)
	if s.by != nil {
		text += " per " + strings.Join(s.by.texts(), ", ")
	}
	if s.rank != "" {
		text += " rank " + s.rank
	}
	return text
}

func (s *topStep) describe() string { return s.describeState() }

func (s *topStep) newOperator(_ *typeChecker, x dataflow.Exchange) dataflow.Operator {
	x.State = &dataflow.State{Name: s.ownState("top", nil)}
	s.operator = &dataflow.TopN{
		Shuffle: dataflow.Shuffle{Exchange: x}, Rows: int(s.rows), Descending: s.order.descending, Order: s.order.String(),
	}
	s.shuffle = &s.operator.Shuffle
	return s.operator
}

func (s *topStep) check(c *typeChecker, p *path) {
	send := s.keyedSend(c, p)
	send.Order, send.Updating = s.order.columns(c, p), p.Retract(&s.operator.Exchange, s.operator.State.Name+plan.InputsSuffix)
	p.end(send)
}

func (s *topStep) checkResults(c *typeChecker) {
	s.operator.Declare(s.rank)
	c.continueAfter(s.stepDecl)
}
