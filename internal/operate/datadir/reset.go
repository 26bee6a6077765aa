package datadir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/reset"
	"github.com/tridentd/tridentd/txstate"
)

// ResetKind is the way in which a ResetTo selects an offset.
type ResetKind int

// The kinds of reset.
const (
	Earliest ResetKind = iota
	Latest
	AtTime
	AtOffset
	AtGroup
)

// ResetTo selects the offset at which a partition continues.
type ResetTo struct {
	Kind   ResetKind
	Time   time.Time // for AtTime
	Offset int64     // for AtOffset
	Group  string    // for AtGroup
}

// ResetOptions configures PlanReset.
type ResetOptions struct {
	To ResetTo
	// Source, Topic and Partition restrict the reset if they are set.
	Source, Topic string
	Partition     *int32
	// OutOfRange restricts it to partitions whose position is not among the offsets that the source holds. With
	// Earliest, that means only positions before the first offset.
	OutOfRange bool
	// Timeout bounds the queries to the sources.
	Timeout time.Duration
}

// Move is a change of one partition's position.
type Move struct {
	batch.Partition
	From, To int64
	identity string // of the topic or file that the offsets refer to
}

func (m *Move) toWrite() reset.Move {
	to := batch.Position{Partition: m.Partition, Next: m.To, Identity: m.identity, LeaderEpoch: batch.NoEpoch}
	return reset.Move{Position: to, From: m.From}
}

// ResetMove is a Move with its consequences.
type ResetMove struct {
	Move
	Skipped int64 // offsets that will never be processed
	Again   int64 // offsets that will be reread
	// Assumed counts the offsets before To in a topic that has replaced the one that was read. They are not read.
	Assumed int64
	Note    string
}

// Reset is a planned change of positions.
type Reset struct {
	Head  Head        // the positions on which the plan is based
	Moves []ResetMove // omits the partitions for which nothing changes

	target *Target
}

// PlanReset queries the sources of a stopped pipeline and determines the new positions. It writes nothing.
func PlanReset(ctx context.Context, t *Target, o ResetOptions) (*Reset, error) {
	head, err := ReadHead(ctx, t)
	if err != nil {
		return nil, err
	}
	if head.Running {
		return nil, fmt.Errorf("pipeline %s is running (process %d): its positions can only be changed offline; "+
			"stop it, then reset, then start it again", t.Plan.Name, head.PID)
	}
	sources, err := t.sources(o.Source)
	if err != nil {
		return nil, err
	}
	if o.Source == "" && slices.ContainsFunc(sources, hasOffsets) {
		sources = slices.DeleteFunc(sources, func(s *plan.Source) bool { return !hasOffsets(s) })
	}
	for _, s := range sources {
		if len(head.of(s.ID, true)) == 0 {
			return nil, cmdline.UsageErrorf("source %s has never been read: use its start setting instead", s.ID)
		}
	}
	ctx, cancel := WithTimeout(ctx, o.Timeout)
	defer cancel()
	var committed groupOffsets
	if o.To.Kind == AtGroup {
		if sources, committed, err = t.readGroup(ctx, o.To.Group, sources); err != nil {
			return nil, err
		}
	}
	var moves []ResetMove
	var errs []error
	for _, source := range exec.Survey(ctx, sources, head.Positions, emitter.SurveyQuery{Time: o.To.Time}) {
		if source.Err != nil {
			errs = append(errs, source.Err)
		}
		for i := range source.Parts {
			s := &source.Parts[i]
			if o.Topic != "" && s.Topic != o.Topic || o.Partition != nil && s.Number != *o.Partition {
				continue
			}
			if m, err := o.To.move(s, head.of(s.Source, false), committed); err != nil {
				errs = append(errs, err)
			} else if !o.OutOfRange || o.To.repairs(s, m.From) {
				moves = append(moves, m)
			}
		}
	}
	if len(errs) > 0 {
		return nil, few(errs)
	}
	if len(moves) == 0 && !o.OutOfRange {
		return nil, cmdline.UsageErrorf("no partition matches this %s and %s", cmdline.Topic, cmdline.Partition)
	}
	moves = slices.DeleteFunc(moves, func(m ResetMove) bool { return m.From == m.To && m.Note == "" })
	return &Reset{Head: head, Moves: moves, target: t}, nil
}

// Apply writes the positions as one ledger entry, which it returns. It fails if the pipeline has run since PlanReset.
func (r *Reset) Apply(ctx context.Context) (e txstate.Entry, err error) {
	t := r.target
	db, err := t.open(ctx, t.Dir)
	if err != nil {
		return e, err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	snap, err := db.Store().Load(ctx)
	if err != nil {
		return e, err
	}
	if snap.Txid != r.Head.Txid || snap.Epoch != r.Head.Epoch {
		return e, fmt.Errorf("pipeline %s has run meanwhile: it is at txid %d, and was at %d; nothing was changed, try again",
			t.Plan.Name, snap.Txid, r.Head.Txid)
	}
	moves := make([]reset.Move, len(r.Moves))
	for i := range moves {
		moves[i] = r.Moves[i].toWrite()
	}
	if err := t.gatherToChange(ctx, db); err != nil {
		return e, err
	}
	e, err = reset.Positions(ctx, t.Plan, db, moves, time.Now())
	return e, afterWrites(err)
}

// repairs reports whether a position is out of range in a way that this reset is meant for. Earliest leaves a position
// beyond the end alone, because it would count the whole partition again.
func (to ResetTo) repairs(s *emitter.Survey, position int64) bool {
	return position < s.Start || to.Kind != Earliest && s.End >= 0 && position > s.LogEnd
}

// move determines the new position of one partition.
func (to ResetTo) move(s *emitter.Survey, saved []txstate.SavedPosition, committed groupOffsets) (ResetMove, error) {
	m := ResetMove{Move: Move{Partition: s.Partition, identity: cmp.Or(s.Identity, s.Numbering), From: s.Begin}}
	if s.Err != nil {
		return m, s.Err
	}
	identity, epoch := s.Identity, batch.NoEpoch
	if i := slices.IndexFunc(saved, func(p txstate.SavedPosition) bool { return p.Partition == s.Partition }); i >= 0 {
		m.From, epoch = saved[i].Next, saved[i].LeaderEpoch
		if saved[i].Identity != "" {
			identity = saved[i].Identity
		}
	}
	refuse := func(remedy phrase.Phrase, format string, args ...any) error {
		err := phrase.NewError(batch.Permanent, batch.CodeConfiguration, "reset", fmt.Errorf(format, args...), remedy)
		return cmdline.UsageError(err.At(s.Partition, batch.NoOffset))
	}
	switch to.Kind {
	case Earliest:
		m.To = s.Start
	case Latest:
		if s.End < 0 {
			return m, refuse(phrase.Plain("name an offset"), "it has no end")
		}
		m.To = s.End
	case AtTime:
		if s.At < 0 {
			return m, refuse(phrase.Plain("name an offset"), "its records have no time")
		}
		m.To = s.At
	case AtGroup:
		otherwise := phrase.Of("check the group's name and wait until the mirror has translated its offsets, or reset "+
			"the partitions one by one with %s and %s", cmdline.Topic, cmdline.Partition)
		offset, ok := committed.of(s)
		if !ok {
			return m, refuse(otherwise, "group %s has no offset for it", to.Group)
		}
		if offset < s.Start || offset > s.LogEnd {
			return m, refuse(otherwise, "offset %d of group %s is outside the available range [%d,%d)",
				offset, to.Group, s.Start, s.LogEnd)
		}
		m.To = offset
	case AtOffset:
		m.To = to.Offset
		if m.To < s.Start || s.End >= 0 && m.To > s.LogEnd {
			return m, refuse(phrase.Of("choose an available offset, with %s and %s if the partitions differ",
				cmdline.Topic, cmdline.Partition),
				"offset %d is outside the available range [%d,%d)", m.To, s.Start, s.LogEnd)
		}
	}
	end := s.LogEnd
	switch renewed := s.Identity != "" && identity != s.Identity; {
	case renewed:
		m.Again = max(0, end-m.To)
		m.Assumed = m.To - s.Start
		m.Note = "it was deleted and recreated or is in another cluster: these are offsets of the new one"
	case to.Kind == AtOffset && m.To == m.From && s.Invalid != nil:
		m.Note = "it has changed, and its records before this offset count as read"
	case to.Kind == AtOffset && m.To == m.From && epoch != batch.NoEpoch:
		m.Note = "earlier offsets are no longer checked for truncation"
	case m.To > m.From:
		m.Skipped = m.To - m.From
		if gone := min(s.Start, m.To) - m.From; gone > 0 {
			m.Note = fmt.Sprintf("%d of them are gone", gone)
		}
	case s.End >= 0 && m.From > end:
		m.Again, m.Note = end-m.To, fmt.Sprintf("the log was truncated: it ends at %d", end)
	default:
		m.Again = m.From - m.To
	}
	return m, nil
}

// hasOffsets reports whether a source has offsets that a user can choose. Posted records and Iceberg tables have none.
func hasOffsets(s *plan.Source) bool { return s.Survey != nil || s.Received != nil }
