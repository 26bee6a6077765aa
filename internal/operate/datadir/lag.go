package datadir

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/server"
)

// Lag is the unprocessed input of one partition. Unknown offsets and counts are -1.
type Lag struct {
	batch.Partition
	Committed int64
	End       int64
	Lag       int64
	HeldBack  int64     // offsets that an open transaction makes unreadable
	Oldest    time.Time // of the first unprocessed record, if known
	Note      string
	EventTime *server.PartitionTime // nil unless its source has event time
}

// lagOf compares the range of a partition with its committed position, which is -1 if it has none.
func lagOf(s *emitter.Survey, committed int64) Lag {
	l := Lag{
		Partition: s.Partition, Committed: committed, End: s.End, Lag: -1, HeldBack: -1, Note: brief(s.Err),
	}
	if s.Err != nil || s.End < 0 {
		return l
	}
	l.Oldest = s.Oldest
	from := s.From(committed)
	l.Lag, l.HeldBack = max(0, s.End-from), max(0, s.LogEnd-max(s.End, from))
	switch {
	case l.HeldBack > 0:
		l.Note = "an open transaction holds the partition back"
	case committed >= 0 && committed < s.Start:
		l.Note = fmt.Sprintf("%d offsets after the position are gone", s.Start-committed)
	case committed < 0:
		l.Note = "not read yet"
	}
	return l
}

// LagOfStatus returns the lag of a partition as a running process has last seen it.
func LagOfStatus(p server.PartitionStatus) Lag {
	l := Lag{
		Partition: batch.Partition{Source: p.Source, Topic: p.Topic, Number: p.Partition},
		Committed: p.Committed, End: p.End, Lag: p.Lag, HeldBack: -1, Oldest: p.Oldest, Note: p.Error,
		EventTime: p.EventTime,
	}
	if p.End >= 0 {
		l.HeldBack = max(0, p.LogEnd-p.End)
	}
	return l
}

// checkPosition returns an error if the saved position is not an offset in what the source holds now, so that no lag
// follows from it. The position must be older than the survey.
func checkPosition(s *emitter.Survey, p batch.Position) error {
	switch {
	case s.Invalid != nil:
		return s.Invalid
	case s.Identity != "" && p.Identity != "" && s.Identity != p.Identity:
		return phrase.NewError(batch.Permanent, batch.CodeTopicChanged, "lag",
			errors.New("the topic was deleted and recreated, or is in another cluster, and the position belongs to the old one"),
			remedy.OtherTopic(s.Partition)).At(s.Partition, p.Next)
	case s.End >= 0 && p.Next > s.LogEnd:
		return phrase.NewError(batch.Permanent, batch.CodeLogTruncated, "lag",
			fmt.Errorf("the partition was truncated: it ends at offset %d, before the position", s.LogEnd),
			remedy.Truncated(s.Partition, s.LogEnd, false)).At(s.Partition, p.Next)
	}
	return nil
}

// Lags queries the sources and returns the lag of every partition. If some lag is unknown because a query fails or a
// position is invalid, it also returns those errors.
func Lags(ctx context.Context, t *Target, st *Head) ([]Lag, error) {
	surveyed := slices.DeleteFunc(slices.Clone(t.Plan.Sources), func(s *plan.Source) bool { return s.Received != nil || s.Survey == nil })
	all := exec.Survey(ctx, surveyed, st.Positions, emitter.SurveyQuery{Oldest: true})
	saved := map[batch.Partition]batch.Position{}
	for _, p := range st.Positions {
		saved[p.Partition] = p.Position
	}
	var ls []Lag
	for i := range all {
		for j := range all[i].Parts {
			s := &all[i].Parts[j]
			committed := int64(-1)
			if p, ok := saved[s.Partition]; ok {
				committed = p.Next
				if s.Err == nil {
					s.Err = checkPosition(s, p)
				}
			}
			ls = append(ls, lagOf(s, committed))
		}
		if all[i].Err == nil {
			continue
		}
		for _, p := range st.of(all[i].Source.ID, false) {
			s := emitter.Unasked(p.Partition, all[i].Err)
			ls = append(ls, lagOf(&s, p.Next))
		}
	}
	for _, r := range slices.Concat(t.Plan.ReceivedByServer()...) {
		ls = append(ls, receivedLag(r, st))
	}
	st.addEventTimes(ls)
	return ls, failures(all)
}

// brief formats an error as one line, without its location.
func brief(err error) string {
	if err == nil {
		return ""
	}
	if e, ok := errors.AsType[*batch.Error](err); ok && e.Err != nil {
		err = e.Err
	}
	return strings.Join(strings.Fields(err.Error()), " ")
}
