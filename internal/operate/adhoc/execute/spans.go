package execute

import (
	"bytes"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/op/view"
	"github.com/tridentd/tridentd/internal/runtime/query"
)

// seek holds the keys that a join is looking up.
type seek struct {
	columns []*vec.Column // as want.keys
	rows    []int32       // without those whose key matches nothing
}

// spanner computes the ranges of keys that an access reads in one run.
type spanner struct {
	*access
	run  *run
	seek *seek
	// The arguments that have the values of each choice, and of each bound.
	choiceArguments [][]int
	boundArguments  []int

	key        []byte // the current prefix
	data       []byte // of the spans
	spans      []query.Span
	spanMemory account
}

func (c *compiler) newSpanner(a *access, s *seek) *spanner {
	sp := &spanner{access: a, run: c.run, seek: s, choiceArguments: make([][]int, len(a.equal)), spanMemory: c.account()}
	for i, e := range a.equal {
		for _, choice := range e.choices {
			sp.choiceArguments[i] = append(sp.choiceArguments[i], c.argument(choice.value))
		}
	}
	for _, b := range a.bounds {
		sp.boundArguments = append(sp.boundArguments, c.argument(b.value))
	}
	return sp
}

// compute returns disjoint spans in the order in which they are read. Each key begins with a prefix. The spans of an
// access that isPoint have only their From.
func (s *spanner) compute(prefix []byte) ([]query.Span, error) {
	s.data, s.spans = s.data[:0], s.spans[:0]
	rows := allRows[:1]
	if s.seeks() {
		rows = s.seek.rows
	}
	for _, row := range rows {
		s.key = append(s.key[:0], prefix...)
		if err := s.expand(0, row); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(s.spans, func(a, b query.Span) int { return bytes.Compare(a.From, b.From) })
	s.spans = slices.CompactFunc(s.spans, func(a, b query.Span) bool { return bytes.Equal(a.From, b.From) })
	if s.reversed != s.nullsApart { // with nullsApart, the spans are that of the nulls and that of the other values
		slices.Reverse(s.spans)
	}
	return s.spans, nil
}

// expand adds the spans for all values of the parts from i on. s.key has the earlier ones.
func (s *spanner) expand(i int, row int32) error {
	if i == len(s.equal) {
		return s.addSpans()
	}
	e, length := &s.equal[i], len(s.key)
	if e.term == nil {
		return s.expandWith(i, s.seek.columns[e.key].Value(int(row)), row)
	}
	var one [1]value.Value
	for k, c := range e.choices {
		operand, err := s.run.valueOf(s.choiceArguments[i][k])
		if err != nil {
			return err
		}
		for _, v := range c.valuesOf(operand, &one) {
			s.key = s.key[:length]
			if err := s.expandWith(i, v, row); err != nil {
				return err
			}
		}
	}
	return nil
}

// expandWith is expand for one value of part i.
func (s *spanner) expandWith(i int, v value.Value, row int32) error {
	if convert := s.equal[i].convert; convert != nil && !v.IsNull() {
		v = convert(v, s.parts[i].typ)
		if v.IsNull() {
			return nil
		}
	}
	if p := &s.parts[i]; p.Order != "" && !v.IsNull() {
		v = p.collate(v)
	}
	s.key = s.parts[i].appendValue(s.key, v)
	return s.expand(i+1, row)
}

// addSpans adds the spans to read among the keys that begin with s.key.
func (s *spanner) addSpans() error {
	const perSpan = 48
	if err := s.spanMemory.pin(2*(len(s.data)+len(s.key))+perSpan*cap(s.spans), "the keys that it looks up"); err != nil {
		return err
	}
	start := len(s.data)
	s.data = append(s.data, s.key...)
	prefix := slices.Clip(s.data[start:])
	switch {
	case s.isPoint():
		s.spans = append(s.spans, query.Span{From: prefix})
		return nil
	case len(s.bounds) == 0 && !s.nullsApart:
		s.spans = append(s.spans, query.Span{From: prefix, To: enc.PrefixEnd(prefix)})
		return nil
	}
	p := &s.parts[len(s.equal)]
	nulls := p.appendValue(prefix, value.NullValue())
	values := query.Span{From: enc.PrefixEnd(nulls), To: enc.PrefixEnd(prefix)}
	if p.form == indexed {
		values.From = append(prefix, view.IndexValue)
		values.To = enc.PrefixEnd(values.From)
	}
	if len(s.bounds) == 0 {
		s.spans = append(s.spans, query.Span{From: nulls, To: enc.PrefixEnd(nulls)})
	}
	for i, b := range s.bounds {
		v, err := s.run.valueOf(s.boundArguments[i])
		if err != nil || v.IsNull() {
			return err
		}
		p.narrow(&values, prefix, b.op, v)
	}
	if p.mayBeUnfit { // an unfit key is stored before all others, whatever its value. The read must not miss it
		unfit := value.AppendKeyUnfitPrefix(prefix)
		if end := enc.PrefixEnd(unfit); bytes.Compare(end, values.From) <= 0 {
			s.spans = append(s.spans, query.Span{From: unfit, To: end})
		}
	}
	if values.To == nil || bytes.Compare(values.From, values.To) < 0 {
		s.spans = append(s.spans, values)
	}
	return nil
}

// narrow limits a span to the keys in which the part, which follows a prefix, may satisfy "part op v".
func (p *part) narrow(span *query.Span, prefix []byte, op string, v value.Value) {
	if p.form == unrounded { // include the stored times that round to the bound
		margin := time.Microsecond
		if op[0] == '>' {
			margin = -margin
		}
		moved, err := value.FromTime(v.Time().Add(margin))
		if err != nil || moved.IsNull() {
			return
		}
		v = moved
	}
	if p.Descending {
		op = sqlfunc.Mirrored(op)
	}
	switch key := p.appendValue(prefix, v); op {
	case ">=":
		span.Narrow(key, nil)
	case ">":
		span.Narrow(enc.PrefixEnd(key), nil)
	case "<=":
		span.Narrow(nil, enc.PrefixEnd(key))
	case "<":
		span.Narrow(nil, key)
	}
}
