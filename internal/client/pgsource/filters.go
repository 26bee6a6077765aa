package pgsource

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
)

// A partition can get an entry of its own in the publication, with a row filter. If that entry is removed again before
// the next check, no row of the catalog and no message of the stream shows it. Only the server's statistics do: they
// count the rows that were inserted into pg_publication_rel and deleted from it. This file compares those counters with
// the entries that the checks have seen come and go.

// entryCensus describes the entries of all publications of the database.
type entryCensus struct {
	Entries []uint32 `json:"entries"` // their OIDs, sorted
	// Inserted and Deleted are the server's counters. They lag by some seconds, and include aborted transactions.
	Inserted int64 `json:"inserted"`
	Deleted  int64 `json:"deleted"`
	// Uncounted says that track_counts is off, so that they stand still.
	Uncounted bool `json:"uncounted,omitempty"`
}

// isResetSince reports whether the server has cleared its statistics after an earlier census.
func (c entryCensus) isResetSince(last entryCensus) bool {
	return c.Inserted < last.Inserted || c.Deleted < last.Deleted
}

// entryAccount is what the state keeps of the censuses.
type entryAccount struct {
	Last entryCensus `json:"last"`
	// These are the insertions and deletions that no check has seen. They are negative while the counters lag.
	UnseenInserts int64 `json:"unseen_inserts,omitempty"`
	UnseenDeletes int64 `json:"unseen_deletes,omitempty"`
}

// add takes the next census, and reports whether an entry has come and gone unseen.
func (a *entryAccount) add(now entryCensus) (unseen bool) {
	last := a.Last
	if now.isResetSince(last) || now.Uncounted || last.Uncounted {
		*a = entryAccount{Last: now}
		return false
	}
	a.Last = now
	a.UnseenInserts += now.Inserted - last.Inserted - countMissing(now.Entries, last.Entries)
	a.UnseenDeletes += now.Deleted - last.Deleted - countMissing(last.Entries, now.Entries)
	both := min(a.UnseenInserts, a.UnseenDeletes)
	if both <= 0 {
		return false
	}
	a.UnseenInserts -= both
	a.UnseenDeletes -= both
	return true
}

// countMissing counts the OIDs that a sorted list lacks.
func countMissing(oids, sorted []uint32) (n int64) {
	for _, oid := range oids {
		if _, found := slices.BinarySearch(sorted, oid); !found {
			n++
		}
	}
	return n
}

// noteUnseenFilters notes a gap for the tables whose partitions may have had a row filter since the last check. It reports
// whether the state has changed.
func (s *state) noteUnseenFilters(cat *catalog, version int) (changed bool) {
	now := cat.Census
	if !mayHaveFilters(cat, version) {
		s.Entries = nil
		return false
	}
	if s.Entries == nil {
		s.Entries = &entryAccount{Last: now}
		return true
	}
	last := s.Entries.Last
	if s.Entries.add(now) {
		s.doubtPartitions("a table was added to a publication and removed again between two checks")
	}
	if last.Uncounted && !now.Uncounted {
		s.doubtPartitions("track_counts has been off")
	}
	sameCounts := now.Inserted == last.Inserted && now.Deleted == last.Deleted && now.Uncounted == last.Uncounted
	return !sameCounts || !slices.Equal(now.Entries, last.Entries)
}

func mayHaveFilters(cat *catalog, version int) bool {
	const firstWithFilters = 15
	return version >= firstWithFilters && slices.ContainsFunc(cat.Tables, (*relation).isPartitioned)
}

func (s *state) doubtPartitions(reason string) {
	for _, known := range s.Tables { // order: each is changed by itself
		if known.Seen.isPartitioned() && known.Seen.Listed {
			known.note(doubtful("%s, so a partition may have had a row filter", reason))
		}
	}
}

// filterWarnings says when the statistics cannot show a row filter. before is nil if there has been no census.
func filterWarnings(cat *catalog, version int, before *entryAccount) []warning {
	switch {
	case !mayHaveFilters(cat, version):
	case cat.Census.Uncounted:
		return []warning{{
			text:   "track_counts is off, so rows are missed if a partition has a row filter only between two checks",
			remedy: phrase.Plain("set track_counts = on; the partitioned tables are then resynced once"),
		}}
	case before != nil && cat.Census.isResetSince(before.Last):
		return []warning{{
			text:   "the server's statistics were cleared, so they cannot show whether a partition has had a row filter just before",
			remedy: phrase.Plain("if one was added to the publication and removed again since the previous check, resync its table"),
		}}
	}
	return nil
}
