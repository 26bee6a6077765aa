package vecop

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
)

// forwardStage forwards the rows of a sort, a limit or a repartition.
type forwardStage struct {
	*shuffleStage
	descending []bool // of a sort: the direction of each sort value
	limit      int64  // of a limit: the rows for each key; 0 otherwise

	rows       []forwardedRow // of the current key
	sortValues []value.Value  // row after row, in order of arrival
}

type forwardedRow struct {
	arrival int
	data    []byte // after the sort values
}

// Row implements plan.StageTask.
func (s *forwardStage) Row(key, deltas []byte) error {
	if err := s.split(deltas); err != nil {
		return s.malformed(key, err)
	}
	if len(s.descending) > 0 {
		s.sort()
	}
	for _, r := range s.rows {
		at, err := s.readForwarded(r.data)
		if err != nil {
			return s.malformed(key, err)
		}
		if err := s.emit(key, at); err != nil {
			return err
		}
	}
	return nil
}

// split fills rows and sortValues, and applies the limit.
func (s *forwardStage) split(deltas []byte) (err error) {
	s.rows, s.sortValues = s.rows[:0], s.sortValues[:0]
	for len(deltas) > 0 {
		var row []byte
		if _, row, deltas, err = nextDelta(deltas); err != nil {
			return err
		}
		if s.limit > 0 && int64(len(s.rows)) == s.limit {
			s.t.tc.Filtered++
			continue
		}
		for range s.descending {
			var v value.Value
			if v, row, err = value.DecodeBinary(row); err != nil {
				return err
			}
			s.sortValues = append(s.sortValues, v)
		}
		s.rows = append(s.rows, forwardedRow{len(s.rows), row})
	}
	return nil
}

func (s *forwardStage) sort() {
	width := len(s.descending)
	slices.SortFunc(s.rows, func(a, b forwardedRow) int {
		for i, descending := range s.descending {
			c := value.Compare(s.sortValues[a.arrival*width+i], s.sortValues[b.arrival*width+i])
			if descending {
				c = -c
			}
			if c != 0 {
				return c
			}
		}
		return cmp.Compare(a.arrival, b.arrival)
	})
}
