package vecop

import (
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/op/join"
)

// rangedStep sends the rows of one side of a join that has rel.Join.Limits, each with its join.Ends.
type rangedStep struct {
	*changeStep
	side      byte
	low, high *rowEnd // they are the same if there is only one limit
	carried   []*vec.Column
	fields    []byte
}

// rowEnd encodes one end of each row.
type rowEnd struct {
	values *vec.Column
	opens  *vec.Column // nil if the end is never open
	// open and null are the encodings of these cases. null is nil if such a row can match nothing.
	open, null []byte
	key        []byte
}

func newRangedStep(sender *changeStep, j *rel.Join, side int) *rangedStep {
	s := &rangedStep{changeStep: sender, side: byte(side)}
	columns := sender.columns
	for _, limit := range j.Limits {
		end := &rowEnd{values: columns[0]}
		columns = columns[1:]
		if limit.Opens[side] {
			end.opens = columns[0]
			columns = columns[1:]
		}
		if limit.Lesser == side {
			end.open, end.null = join.Least, join.Greatest
			s.low = end
		} else {
			end.open, end.null = join.Greatest, join.Least
			s.high = end
		}
		if !limit.Opens[1-side] {
			end.null = nil
		}
		if len(j.Limits) == 1 {
			s.low, s.high = end, end
		}
	}
	s.carried = columns
	return s
}

func (s *rangedStep) run(sel []int32) []int32 {
	l := &s.out.rows
	for _, i := range sel {
		l.keys = s.out.appendKey(l.keys, s.keys, int(i))
		s.out.start(s.updating, s.f.records[i])
		s.fields = vec.AppendRow(s.fields[:0], s.carried, int(i))
		l.data = join.AppendRanged(append(l.data, s.side), s.ends(int(i)), s.fields)
		l.add(s.f.offsets[i], s.path)
	}
	return nil
}

func (s *rangedStep) ends(row int) join.Ends {
	low := s.low.of(row)
	high := low
	if s.high != s.low {
		high = s.high.of(row)
	}
	if low == nil || high == nil {
		return join.Ends{}
	}
	return join.Ends{Low: low, High: high}
}

// of returns the end of a row, which is valid until the next call.
func (e *rowEnd) of(row int) []byte {
	switch {
	case e.opens != nil && !e.opens.IsNull(row) && e.opens.Value(row).Bool():
		return e.open
	case e.values.IsNull(row):
		return e.null
	}
	e.key = vec.AppendKey(e.key[:0], e.values, row)
	return e.key
}
