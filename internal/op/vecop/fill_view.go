package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
)

// viewStage is the stage after an operator with closed windows, in a fill that reads its results from a view.
type viewStage struct {
	*stage
	view      *stages.Operator
	positions []int         // of each column: see stages.ViewColumn
	row       []value.Value // the columns of the view's row
}

// newViewStage returns the stage for the columns of stages.Fill.ReadView.
func (c compiler) newViewStage(x, view *stages.Operator, columns []stages.ViewColumn) *viewStage {
	s := &viewStage{stage: c.newStage(x), view: view}
	for _, column := range columns[len(s.columns):] {
		s.columns = append(slices.Clip(s.columns), column.Column)
		s.vectors = append(s.vectors, s.t.root.column(column.ID))
	}
	for _, column := range columns {
		s.positions = append(s.positions, column.Position)
	}
	return s
}

// Row implements plan.StageTask.
func (s *viewStage) Row(key, row []byte) error {
	if err := s.decode(s.keep(key), s.keep(row)); err != nil {
		return s.malformed(key, err)
	}
	for _, at := range s.positions {
		if at < 0 {
			s.values = append(s.values, value.NullValue())
		} else {
			s.values = append(s.values, s.row[at])
		}
	}
	if s.t.stage.Timed {
		s.times = append(s.times, s.eventTime())
	}
	return s.add(key, recordRef{}, nil)
}

func (s *viewStage) decode(key, row []byte) (err error) {
	in := s.view.Inputs[0]
	s.row = s.row[:0]
	var v value.Value
	for range in.Key { // the number of a copy may follow
		if v, key, err = value.ViewKey(key); err != nil {
			return err
		}
		s.row = append(s.row, v)
	}
	for range in.Fields {
		if v, row, err = value.ViewBinary(row); err != nil {
			return err
		}
		s.row = append(s.row, v)
	}
	return nil
}

// eventTime returns the last instant of the row's window. If the view lacks its bounds, nothing reads the result.
func (s *viewStage) eventTime() int64 {
	a, ok := s.exchange.Node.(*rel.Aggregate)
	if !ok {
		return 0
	}
	if end := s.positions[1]; end >= 0 {
		return s.row[end].Nanos() - 1
	}
	if start, fixed := s.positions[0], a.Windows.Fixed(); start >= 0 && fixed != nil {
		return fixed.End(s.row[start].Nanos()) - 1
	}
	return 0
}
