package vecop

import (
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/op/topn"
	"github.com/tridentd/tridentd/internal/plan"
)

// These stages follow the operators whose results are updating, or that take retractions.

// latestStage decodes the rows of a table of latest values, as pairs of a key and the other values.
type latestStage struct {
	pairs *pairStage
	needs plan.RowChanges // by any step
}

func (c compiler) newLatestStage(x *stages.Operator) latestStage {
	s := c.newStage(x)
	columns := make([]int, len(s.columns))
	for i := range columns {
		columns[i] = i
	}
	pairs := newPairStage(s, columns[:len(x.Key)], columns[len(x.Key):])
	pairs.sides[0].keys = true
	return latestStage{pairs, s.t.changesFor(x.Next.Steps...)}
}

// Begin implements plan.StageTask.
func (s latestStage) Begin(tc *plan.TaskContext) error { return s.pairs.Begin(tc) }

// End implements plan.StageTask.
func (s latestStage) End() error { return s.pairs.End() }

// Row implements plan.StageTask.
func (s latestStage) Row(key, row []byte) error { return s.Version(key, row, allChanges) }

// Compare implements plan.UpdateTask.
func (s latestStage) Compare(old, row []byte) plan.RowChanges {
	tc := s.pairs.t.tc
	rejectsEachVersion := tc.OnBad != plan.Stop || len(tc.StepPolicies) > 0
	if rejectsEachVersion {
		return allChanges
	}
	return changesBetween(old, row) & s.needs
}

// Version implements plan.UpdateTask.
func (s latestStage) Version(key, row []byte, changes plan.RowChanges) error {
	p := s.pairs
	identity, err := p.changed(key)
	if err != nil || row == nil {
		return err
	}
	p.identities = append(p.identities, p.keep(identity))
	if changes != allChanges {
		p.unchanged = append(vec.Extend(p.unchanged, len(p.records)), ^changes)
	}
	key = p.keep(key)
	return p.Pair(key, key, p.keep(row), 0)
}

// topStage decodes what topn.Operator emits.
type topStage struct {
	*shuffleStage
	sortValues int
	closes     *time.Duration // see rel.TopN
	key        []byte
}

// Row implements plan.StageTask.
func (s *topStage) Row(key, b []byte) error {
	r, err := topn.ReadRanked(b)
	if err != nil {
		return s.malformed(key, err)
	}
	if len(s.exchange.Followers) > 0 {
		s.key = r.AppendIdentity(append(s.key[:0], key...))
	}
	if r.Final {
		return s.final(s.key)
	}
	if s.rowIdentity, err = s.changed(s.key); err != nil || r.Deleted {
		return err
	}
	for range s.sortValues {
		if _, r.Row, err = value.ViewBinary(r.Row); err != nil {
			return s.malformed(key, err)
		}
	}
	var at int64
	if s.closes != nil {
		bound, _, err := value.ViewKey(key)
		if err != nil {
			return s.malformed(key, err)
		}
		at = topn.ClosingTime(bound.Nanos(), *s.closes) - 1
	}
	return s.emitStored(key, r.Row, value.IntOf(r.Rank), at)
}

// emitStored adds a row that consists of the carried fields in b and the field that the operator adds.
func (s *shuffleStage) emitStored(key, b []byte, added value.Value, at int64) error {
	if err := s.readFields(0, b); err != nil {
		return s.malformed(key, err)
	}
	s.row[len(s.row)-1] = added
	return s.emit(key, at)
}

// unboundedJoinStage decodes what join.Unbounded emits if retractors need the identities of its results.
type unboundedJoinStage struct {
	*shuffleStage
	key []byte
}

// Row implements plan.StageTask.
func (s *unboundedJoinStage) Row(key, b []byte) error {
	j, err := join.ReadResult(b)
	if err != nil {
		return s.malformed(key, err)
	}
	s.key = j.AppendIdentity(append(s.key[:0], key...))
	if j.Final {
		return s.final(s.key)
	}
	if s.rowIdentity, err = s.changed(s.key); err != nil || j.Deleted {
		return err
	}
	switch op := s.exchange.Node.(*rel.Join); {
	case len(op.Limits) > 0:
		j.DropEnds()
	case op.State.TTL != nil || op.MatchesTimes():
		j.DropStamps()
	}
	return s.emitJoined(key, &join.Match{Has: [2]bool{j.Numbers[0] > 0, j.Numbers[1] > 0}, Rows: j.Rows})
}

// eventsStage turns the changes of each key into rows: see rel.Events.
type eventsStage struct {
	*shuffleStage
	keyed   bool
	changes []plan.Change
}

// Row implements plan.StageTask.
func (s *eventsStage) Row(key, deltas []byte) (err error) {
	if s.changes, err = plan.ReadChanges(s.changes[:0], deltas); err != nil {
		return s.malformed(key, err)
	}
	changes, insert := s.changes, "insert"
	if s.keyed { // the last insert decides; without any, the last retraction does
		last := len(changes) - 1
		for i, c := range changes {
			if !c.Retracts() {
				last = i
			}
		}
		changes, insert = changes[last:last+1], "upsert"
	}
	for _, c := range changes {
		op := insert
		if c.Retracts() {
			op = "delete"
		}
		if err := s.emitStored(key, c.Row, value.StringOf(op), 0); err != nil {
			return err
		}
	}
	return nil
}
