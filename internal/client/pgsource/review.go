package pgsource

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/client/receiver"
)

// The callers of this file's methods hold session.mu if the session streams.

// review checks the catalog, and saves the tables' definitions if they have changed. If a table must be copied again,
// it stops tracking that, and returns the catalog with errStartAgain.
//
// It saves each gap that it sees, even if a fault stops the run: the remedy for the fault may remove the evidence.
func (s *session) review(ctx context.Context) (*catalog, error) {
	cat, err := readCatalog(ctx, s.control, s.publicationName(), s.tables)
	if err != nil {
		return nil, err
	}
	if err := s.withdrawBlocked(ctx, cat); err != nil {
		return nil, err
	}
	hasCompared, err := s.markUnsettled(ctx, cat)
	if err != nil {
		return nil, err
	}
	s.probe = ""
	var faults []error
	hasGaps := false
	s.warnOnce(filterWarnings(cat, s.control.version, s.state.Entries))
	changed := s.state.noteUnseenFilters(cat, s.control.version)
	for i, t := range s.tables {
		result, err := s.reviewTable(ctx, t, cat.Tables[i], cat)
		if err != nil {
			return nil, err
		}
		faults = append(faults, result.faults...)
		noted := s.state.noteAssumptions(t, cat.Tables[i])
		changed = changed || result.changed || noted
		known := s.state.Tables[t.Source]
		hasGaps = hasGaps || known != nil && known.gap().cause != ""
	}
	if differs := s.reportDifferences(cat); changed || differs {
		if err := s.save(ctx); err != nil {
			return nil, err
		}
	}
	if err := checkSynchronous(cat.Synchronous, s.stream.application); err != nil {
		faults = append(faults, err)
	}
	switch {
	case faults != nil:
		return nil, together(faults)
	case hasGaps, s.ending:
		return cat, s.settle(ctx)
	case changed && !hasCompared:
		return s.reviewCollations(ctx, cat)
	}
	return cat, nil
}

// tableReview is the result of reviewTable.
type tableReview struct {
	faults  []error // that end the run
	changed bool    // the state must be saved
}

// reviewTable checks one table of a catalog. now may be nil.
func (s *session) reviewTable(ctx context.Context, t receiver.Table, now *relation, cat *catalog) (r tableReview, err error) {
	var fault *receiver.Fault
	refusal := s.requestAdoptions(t, now)
	switch {
	case s.forked:
	case refusal == nil && s.awaitsSwitch(t, now, cat.Publication):
		fault = switchFault(t, now.Switches[0])
	case t.Follows:
		fault = s.faultOf(t, now, cat.Publication, refusal)
	}
	if s.setFault(t.Source, fault) {
		s.ending = true
		if fault != nil && !fault.Passing {
			s.env.Logger.Warn("a table is suspended", "table", t.Source, "cause", fault.Cause, "remedy", fault.Remedy)
		}
	}
	if fault != nil {
		return r, nil
	}
	known := s.state.Tables[t.Source]
	check := s.state.checkTable(t, now, cat.Publication, s.control.version, known == nil)
	r.faults = check.faults
	switch {
	case known == nil:
	case r.faults == nil:
		s.warnOnce(typeWarnings(afterAdoption(t, now), now))
		r.changed, err = s.advance(ctx, t, known, now, cat.Horizon)
	default:
		known.note(check.gap)
		r.changed = check.gap.cause != ""
		if !t.Follows && !check.onlyDiffers {
			r.faults[0] = suggestFollowing(r.faults[0])
		}
	}
	return r, err
}

// advance brings the state of a table without faults to its present definition, or else notes a gap. It reports whether
// the state must be saved.
func (s *session) advance(ctx context.Context, t receiver.Table, known *tracked, now *relation, horizon uint32) (changed bool, _ error) {
	known.forgetRemovedColumns(t)
	lost, err := known.noteLosses(ctx, s.control, t, now)
	if err != nil {
		return false, err
	}
	moved, err := s.noteMovedPartitions(ctx, t, known, now)
	if err != nil {
		return false, err
	}
	s.ending = s.ending || lost
	decided := known.decideSuspicions(s.position(), func(leaf part, cause string) bool {
		return s.db.heals() && s.missPartitions(t, known, now, cause, leaf)
	})
	changed = moved || decided
	g, suspicions, err := compare(ctx, s.control, known, now)
	if err != nil {
		return false, err
	}
	g = g.or(lockedGap(now))
	g = g.or(conversionGap(t, known.Seen, now))
	if g.cause != "" {
		known.note(g)
		return true, nil
	}
	if len(suspicions) > 0 {
		until, err := s.emitMessage(ctx)
		if err != nil {
			return false, err
		}
		known.suspect(suspicions, until)
	}
	if seen := now.lasting(); !reflect.DeepEqual(known.Seen, seen) {
		for _, leaf := range seen.leaves() {
			if known.Seen.part(leaf.OID) == nil {
				known.Empty = append(known.Empty, leaf.OID)
			}
		}
		known.Seen = seen
		changed = true
	}
	known.Horizon = horizon // not worth a write, because an older one is right too
	known.latest = now
	return changed, nil
}

// settle acts on the gaps that have been noted. It returns errStartAgain if all their tables are to be copied again, and
// otherwise the error that stops the run.
func (s *session) settle(ctx context.Context) error {
	s.forgetReviews() // no Sync may succeed while the session ends
	s.ending = true
	var causes, stopped []string
	for _, source := range slices.Sorted(maps.Keys(s.state.Tables)) {
		switch g := s.state.Tables[source].gap(); {
		case g.cause == "":
		case g.doubtful || s.db.heals() || s.isNarrowed(source):
			s.env.Logger.Warn("changes of a table may have been missed, so it is copied again", "table", source, "cause", g.cause)
			s.state.untrack(source, g.cause)
		default:
			causes = append(causes, fmt.Sprintf("table %s: %s", source, g.cause))
			stopped = append(stopped, source)
		}
	}
	if err := s.save(ctx); err != nil {
		return err
	}
	if stopped == nil {
		return errStartAgain
	}
	return missed(strings.Join(causes, "; "), stopped)
}
