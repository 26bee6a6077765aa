package steps

import (
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// maxTopRows bounds the rows of a top_n, all of which are read when one changes.
const maxTopRows = 10_000

func topKind() stepKind {
	return stepKind{
		field: &setting.Field{
			Name: "top_n", Kind: setting.Object, Operator: true,
			Example: "top_n: {rows: 3, by: [price desc], per: [auction], rank: place}",
			Doc:     "Keeps the top N rows across batches. The stream is updating.",
			Fields: []*setting.Field{
				{
					Name: "rows", Kind: setting.Int, Min: 1, Required: true,
					Doc: "How many ranks each group keeps, at most 10,000.",
				},
				{
					Name: "by", Kind: setting.List, Item: &setting.Field{Kind: setting.String}, Required: true,
					Doc: "The fields to rank by, each optionally followed by `desc`. Null is the smallest value.",
				},
				{
					Name: "ties", Kind: setting.Enum, Enum: []string{"break", "keep", "dense"}, Default: "break",
					Doc: "How rows that are equal in `by` are ranked. `break` orders them by the fields that later " +
						"steps read (1, 2, 3). " +
						"With `keep` they share a rank (1, 1, 3), and with `dense` no rank is skipped (1, 1, 2). All " +
						"rows of a rank are kept.",
				},
				{
					Name: "offset", Kind: setting.Int, Default: "0",
					Doc: "How many ranks are skipped first. `offset` plus `rows` is at most 10,000.",
				},
				{
					Name: "per", Kind: setting.List, Item: &setting.Field{Kind: setting.FieldRef},
					Default: "none: one group", Doc: "Ranks the rows separately for each combination of these fields.",
				},
				{
					Name: "rank", Kind: setting.FieldName, Default: "none",
					Doc: "The name of a field that holds the row's rank, from 1.",
				},
			},
		},
		role: roleShuffle,
		parse: func(b *modeler, st *stepDecl, _ *setting.Node) stepOp {
			s := &topStep{forwardStep: newForwardStep(st, st.n.Get("per")), order: orderOf(st, st.n.Get("by"))}
			if n := st.n.Get("rows"); n != nil {
				s.rows = n.Int
				if s.rows > maxTopRows {
					b.Add(n.At, "", "rows is at most %d", maxTopRows)
				}
			}
			if n := st.n.Get("offset"); n != nil {
				s.offset = n.Int
				if s.offset < 0 || s.offset > max(maxTopRows-s.rows, 0) {
					b.Add(n.At, "", "offset must not be negative, and offset plus rows is at most %d", maxTopRows)
				}
			}
			s.ranking = rankings[st.n.Get("ties").Str()]
			if n := st.n.Get("rank"); n != nil && b.Settable(n.Text, n.At) {
				s.rank = n.Text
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
		text += " per " + strings.Join(s.by.Texts(), ", ")
	}
	if s.ranking != rel.RowNumber {
		text += " ties " + s.n.Get("ties").Text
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
		Shuffle: rel.Shuffle{Exchange: x}, Rows: int(s.rows), Offset: int(s.offset), Ranking: s.ranking,
		Order: s.order.ordering(),
	}
}

func (s *topStep) check(c *typeChecker, p *path) {
	in := s.keyedSend(c, p, p.end(s.stepDecl))
	in.Order = s.order.columns(c, p)
}

func (s *topStep) checkResults(c *typeChecker) {
	s.continueWith(c, types.Field{Name: s.rank, Type: types.Int.NotNull()})
}
