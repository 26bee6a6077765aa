package vecop

import (
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/keyedwindow"
	"github.com/tridentd/tridentd/internal/plan"
)

// afterSessions is afterChanges for an operator that ShowsSessions. own is its own state. The fill has only one round,
// so it retracts nothing.
func (c compiler) afterSessions(x *stages.Operator, own *plan.State) func() plan.StageTask {
	return func() plan.StageTask {
		sessions := &storedSessions{aggregateStage: c.newAggregateStage(x, x.Node.(*rel.Aggregate)), closedBy: c.closedBy[own.Schema.Name]}
		return &changedResults{inserts: sessions, retractions: discard{}}
	}
}

// storedSessions is the stage that passes stored sessions on as their operator has emitted them.
type storedSessions struct {
	*aggregateStage
	closedBy int64
	emitted  []byte
}

// Row implements plan.StageTask.
func (s *storedSessions) Row(key, cells []byte) error {
	group, row, err := keyedwindow.StoredSession(key, cells)
	if err != nil {
		return s.malformed(key, err)
	}
	s.emitted = keyedwindow.AppendRow(s.emitted[:0], row)
	if err := s.aggregateStage.Row(group, s.emitted); err != nil || row.End > s.closedBy {
		return err
	}
	return s.closed(keyedwindow.AppendIdentity(nil, group, row))
}
