package pgsource

import "slices"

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
	if now.Inserted < last.Inserted || now.Deleted < last.Deleted { // the statistics were reset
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
	const firstWithFilters = 15
	now := cat.Census
	if version < firstWithFilters || !slices.ContainsFunc(cat.Tables, (*relation).isPartitioned) {
		s.Entries = nil
		return false
	}
	if s.Entries == nil {
		s.Entries = &entryAccount{Last: now}
		return true
	}
	last := s.Entries.Last
	if s.Entries.add(now) {
		for _, known := range s.Tables { // order: each is changed by itself
			if known.Seen.isPartitioned() && known.Seen.Listed {
				known.note(doubtful("a table was added to a publication and removed again between two checks, " +
					"so a partition may have had a row filter"))
			}
		}
	}
	return now.Inserted != last.Inserted || now.Deleted != last.Deleted || !slices.Equal(now.Entries, last.Entries)
}
