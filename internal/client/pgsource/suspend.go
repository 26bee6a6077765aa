package pgsource

import (
	"cmp"
	"context"
	"maps"

	"github.com/tridentd/tridentd/internal/client/receiver"
)

// untrack stops following a table whose changes may have been missed. The session must then end.
func (s *state) untrack(source, cause string) {
	delete(s.Tables, source)
	if s.Missed == nil {
		s.Missed = map[string]string{}
	}
	s.Missed[source] = cause
}

// setFault notes why a table cannot be read, or with nil that it can. If it reports a change, the caller must save the
// state and end the session. The caller holds s.mu if the session streams.
func (s *session) setFault(source string, f *receiver.Fault) (changed bool) {
	old, had := s.state.Faults[source]
	switch {
	case f == nil && !had, f != nil && had && *f == old:
		return false
	case f == nil:
		delete(s.state.Faults, source)
		s.state.untrack(source, "it could not be read for a while")
	default:
		if s.state.Faults == nil {
			s.state.Faults = map[string]receiver.Fault{}
		}
		s.state.Faults[source] = *f
		delete(s.state.Tables, source)
	}
	s.forgetReviews() // no Sync may succeed while the session ends
	return true
}

// suspend suspends the tables that have a fault. If the inbox is serving, it also suspends those that need a copy.
func (s *session) suspend(ctx context.Context, serving bool) error {
	s.suspended = map[string]receiver.Suspension{}
	all := map[string]receiver.Suspension{}
	for _, t := range s.tables {
		if known := s.state.Tables[t.Source]; known != nil && known.openRange() != nil {
			all[t.Source] = known.openRange().suspension()
		} else if f, has := s.state.Faults[t.Source]; has {
			awaits := receiver.Fix
			if f.Passing {
				awaits = receiver.Adjustment
			}
			s.suspended[t.Source] = receiver.Suspension{Cause: f.Cause, Awaits: awaits, Remedy: f.Remedy}
		} else if serving && s.needsCopy(t) {
			s.suspended[t.Source] = receiver.Suspension{Cause: cmp.Or(s.state.Missed[t.Source], receiver.Requested)}
		}
	}
	s.state.Missed = nil
	maps.Copy(all, s.suspended)
	return s.in.Suspend(ctx, all)
}

func (s *session) isSuspended(t receiver.Table) bool {
	_, is := s.suspended[t.Source]
	return is
}

// withoutFaulty returns a catalog of the session's tables, without those that have a fault.
func (s *session) withoutFaulty(all *catalog) *catalog {
	sound := *all
	sound.Tables = nil
	for i, t := range s.tables {
		if s.suspended[t.Source].Awaits != receiver.Fix {
			sound.Tables = append(sound.Tables, all.Tables[i])
		}
	}
	return &sound
}
