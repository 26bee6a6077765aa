package exec

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// firstLeftOutMark is the number of the first marker whose Identity names a topic that the source's pattern has left out.
// The marker keeps the topic from becoming input when its sink is removed or redirected.
const firstLeftOutMark = 1 << 30

// withLeftOut returns Source.OwnOutput with the topics of those markers.
func withLeftOut(s *plan.Source, saved []txstate.SavedPosition) ownoutput.Set {
	own := s.OwnOutput
	for _, at := range saved {
		if at.Source == s.ID && isMarker(at.Partition) && at.Number >= firstLeftOutMark && at.Number < unreadMark {
			own.LeftOut = append(own.LeftOut, at.Identity)
		}
	}
	return own
}

// leftOutMarks returns the markers for the topics that are not yet among the marked ones.
func leftOutMarks(source string, marked, topics []string) (marks []batch.Position) {
	for i, topic := range topics {
		if slices.Contains(marked, topic) || slices.Contains(topics[:i], topic) {
			continue
		}
		mark := batch.Partition{Source: source, Number: int32(firstLeftOutMark + len(marked) + len(marks))}
		marks = append(marks, batch.Position{Partition: mark, Identity: topic, LeaderEpoch: batch.NoEpoch})
	}
	return marks
}
