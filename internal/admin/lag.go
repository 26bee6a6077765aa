package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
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
}

// lagOf compares the range of a partition with its committed position.
func lagOf(s *emitter.Survey, committed int64) Lag {
	l := Lag{
		Partition: s.Partition, Committed: committed, End: s.End, Lag: -1, HeldBack: -1, Oldest: s.Oldest, Note: brief(s.Err),
	}
	if s.Err != nil || s.End < 0 {
		return l
	}
	from := s.From(committed)
	// A batch that committed after the survey can be past the end that the source reported.
	l.Lag, l.HeldBack = max(0, s.End-from), max(0, s.LogEnd-max(s.End, from))
	switch {
	case l.HeldBack > 0:
		l.Note = "an open transaction holds the partition back"
	case committed >= 0 && committed < s.Start:
		l.Note = fmt.Sprintf("%d offsets behind the position are gone", s.Start-committed)
	case committed < 0:
		l.Note = "not read yet"
	}
	return l
}

// Lags queries the sources and returns the lag of every partition. If some queries fail, it also returns their errors.
func Lags(ctx context.Context, t *Target, st *Head) ([]Lag, error) {
	all := survey(ctx, t.Plan.Sources, st, emitter.SurveyQuery{Oldest: true})
	committed := map[batch.Partition]int64{}
	for _, p := range st.Positions {
		committed[p.Partition] = p.Next
	}
	at := func(p batch.Partition) int64 {
		if next, ok := committed[p]; ok {
			return next
		}
		return -1
	}
	var ls []Lag
	for i := range all {
		for j := range all[i].parts {
			s := &all[i].parts[j]
			ls = append(ls, lagOf(s, at(s.Partition)))
		}
		if all[i].err == nil {
			continue
		}
		for _, p := range st.of(all[i].source.ID, false) {
			s := emitter.Unasked(p.Partition, all[i].err)
			ls = append(ls, lagOf(&s, p.Next))
		}
	}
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
