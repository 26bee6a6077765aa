package vecop

import (
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/op/join"
)

func (s *shuffleStage) emitJoined(key []byte, j *join.Match) error {
	clear(s.row)
	for side, has := range j.Has {
		if !has {
			continue
		}
		if err := s.readFields(side, j.Rows[side]); err != nil {
			return s.malformed(key, err)
		}
	}
	return s.emit(key, j.Time)
}

// batchJoinStage joins the rows that one batch has for each key.
type batchJoinStage struct {
	*shuffleStage
	join  *rel.Join
	sides [2][][]byte // the rows of the current key so far
}

// Row implements plan.StageTask. It emits each pair when its second row arrives, then the rows without a match.
func (s *batchJoinStage) Row(key, deltas []byte) error {
	s.sides[0], s.sides[1] = s.sides[0][:0], s.sides[1][:0]
	matchless := s.join.NullKeys.MatchesNothing(key)
	for len(deltas) > 0 {
		side, row, rest, err := nextDelta(deltas)
		if err != nil {
			return s.malformed(key, err)
		}
		deltas = rest
		s.sides[side] = append(s.sides[side], row)
		if !s.join.Pairs || matchless {
			continue
		}
		for _, other := range s.sides[1-side] {
			j := join.Match{Has: [2]bool{true, true}}
			j.Rows[side], j.Rows[1-side] = row, other
			if err := s.emitJoined(key, &j); err != nil {
				return err
			}
		}
	}
	for side, outer := range s.join.Outer {
		if !outer || len(s.sides[1-side]) > 0 && !matchless {
			continue
		}
		for _, row := range s.sides[side] {
			var j join.Match
			j.Has[side], j.Rows[side] = true, row
			if err := s.emitJoined(key, &j); err != nil {
				return err
			}
		}
	}
	return nil
}
