package pgsource

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// A former primary that resumes still claims to be a primary. If its successor is unreachable when a run starts, only
// the stored timeline shows that its rows are out of date. Copying them would undo later changes in views and sinks.

// isFormerPrimary reports whether a server is on an earlier timeline than the one that we have read. It is false if the
// user has chosen that server by taking the others out of the URL.
func (d Database) isFormerPrimary(s *state, log serverLog) bool {
	return log.system == s.System && log.timeline < s.Timeline && !narrows(s.Hosts, d.hosts())
}

// narrows reports whether one result of Database.hosts has been replaced by a single other host, or by a part of it.
func narrows(was, is string) bool {
	if was == "" || was == is {
		return false
	}
	hosts := strings.Split(is, ",")
	isNew := func(host string) bool { return !slices.Contains(strings.Split(was, ","), host) }
	return len(hosts) == 1 || !slices.ContainsFunc(hosts, isNew)
}

// checkTimeline refuses a former primary, unless the user has asked to copy all tables. A run that is not meant to stop
// at a gap keeps serving its views, and waits for the current primary.
func (s *session) checkTimeline(log serverLog) error {
	isRequested := s.saved.Requested && len(s.state.Tables) == 0
	switch {
	case isRequested || !s.db.isFormerPrimary(&s.state, log):
		return nil
	case s.db.Resync && !s.env.Bounded:
		return formerPrimaryError(batch.Transient, batch.CodeUnavailable, &s.state, log)
	}
	return formerPrimaryError(batch.Permanent, batch.CodeChangesMissed, &s.state, log)
}

func formerPrimaryError(kind batch.Kind, code batch.Code, s *state, log serverLog) error {
	cause := fmt.Errorf("the server is on timeline %d, and the pipeline has read timeline %d, "+
		"so it is a former primary or a restored backup", log.timeline, s.Timeline)
	return phrase.NewError(kind, code, "postgres", cause, phrase.Of(
		"make the current primary reachable; to give up its later changes instead, copy the rows again %s", cmdline.Resync.By()))
}
