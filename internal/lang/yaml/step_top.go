package yaml

import (
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
)

// maxTopRows bounds the rows of a top_n, all of which are read when one changes.
const maxTopRows = 10_000

func topKind() stepKind {
	return stepKind{
		field: &field{
			name: "top_n", kind: kindObject, operator: true, example: "top_n: {rows: 3, by: [price desc], per: [auction], rank: place}",
			doc: "Keeps the top N rows across batches. The stream is updating.",
			fields: []*field{
				{name: "rows", kind: kindInt, min: 1, required: true, doc: "How many ranks each group keeps, at most 10,000."},
				{
					name: "by", kind: kindList, item: &field{kind: kindString}, required: true,
					doc: "The fields to rank by, each optionally followed by `desc`. Null is the smallest value.",
				},
				{
					name: "ties", kind: kindEnum, enum: []string{"break", "keep", "dense"}, def: "break",
					doc: "How rows that are equal in `by` are ranked. `break` orders them by the fields that later steps read (1, 2, 3). " +
						"With `keep` they share a rank (1, 1, 3), and with `dense` no rank is skipped (1, 1, 2). All rows of a rank are kept.",
				},
				{name: "offset", kind: kindInt, def: "0", doc: "How many ranks are skipped first. They count towards the limit of `rows`."},
				{name: "per", kind: kindList, item: &field{kind: kindRef}, def: "none: one group", doc: "Ranks the rows separately for each combination of these fields."},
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
			if n := st.n.get("offset"); n != nil {
				if s.offset = n.num; s.offset < 0 || s.offset > max(maxTopRows-s.rows, 0) {
					b.add(n.at, "", "offset must not be negative, and offset plus rows is at most %d", maxTopRows)
				}
			}
			s.ranking = rankings[st.n.get("ties").str()]
			if n := st.n.get("rank"); n != nil && b.settable(n.text, n.at) {
				s.rank = n.text
			}
			return s
		},
	}
}

var rankings = map[string]rel.Ranking{"keep": rel.Rank, "dense": rel.DenseRank}

type topStep struct {
	forwardStep
	order        ordering
	rows, offset int64
	ranking      rel.Ranking
	rank         string
}

func (s *topStep) text() string {
	text := fmt.Sprintf("top_n %d by %s", s.rows, s.order)
	if s.by != nil {
		text += " per " + strings.Join(s.by.texts(), ", ")
	}
	if s.ranking != rel.RowNumber {
		text += " ties " + s.n.get("ties").text
	}
	if s.offset > 0 {
		text += fmt.Sprintf(" offset %d", s.offset)
	}
	if s.rank != "" {
		text += " rank " + s.rank
	}
	return text
}

func (s *topStep) newOperator(_ *typeChecker, x rel.Exchange) rel.Operator {
	x.State = &rel.State{Name: s.ownState("top", nil)}
	return &rel.TopN{
		Shuffle: rel.Shuffle{Exchange: x}, Rows: int(s.rows), Offset: int(s.offset), Ranking: s.ranking, Order: s.order.ordering(),
	}
}

func (s *topStep) check(c *typeChecker, p *path) {
	in := s.keyedSend(c, p, p.end(s.stepDecl))
	in.Order = s.order.columns(c, p)
}

func (s *topStep) checkResults(c *typeChecker) {
	s.continueWith(c, types.Field{Name: s.rank, Type: types.Int.NotNull()})
}
