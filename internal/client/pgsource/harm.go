package pgsource

import (
	"context"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// The server refuses UPDATE and DELETE on a published table that has no usable replica identity. The application matters
// more than our copy, so we warn where that can come about, and unpublish a table as soon as it has.

// firstWithStrictFull is the first version that refuses REPLICA IDENTITY FULL with an unpublished generated column.
const firstWithStrictFull = 18

// blocksWrites reports whether the server refuses to update some rows of a table while it is published.
func (r *relation) blocksWrites(version int) bool {
	return slices.ContainsFunc(r.leaves(), func(p part) bool {
		identity, full := identityOf(p)
		usable := identity != nil || full && (!p.HasGenerated || version < firstWithStrictFull)
		return p.Kind == plainTable && p.Logged && !usable
	})
}

// partitionWarnings warns of a table whose next partition will have no replica identity. A partition inherits a primary
// key, but not the setting REPLICA IDENTITY.
func partitionWarnings(r *relation) []warning {
	isInherited := func(x index) bool { return x.Primary && x.Immediate }
	if r == nil || r.Kind != partitionedTable || slices.ContainsFunc(r.Parts[0].Unique, isInherited) {
		return nil
	}
	return []warning{{
		text: fmt.Sprintf("a new partition of %s does not inherit REPLICA IDENTITY, so while the table is published, "+
			"the application's UPDATE and DELETE will fail on that partition", r.Parts[0].Name),
		remedy: phrase.Plain("give the table a primary key that is not deferrable, or set REPLICA IDENTITY FULL on each new partition " +
			"in the transaction that creates it, or " + remedyGuard),
	}}
}

// warnOfPartitions logs the partitionWarnings of all tables, unless the guard gives new partitions an identity.
func (s *session) warnOfPartitions(ctx context.Context, cat *catalog) error {
	var warnings []warning
	for _, r := range cat.Tables {
		warnings = append(warnings, partitionWarnings(r)...)
	}
	if warnings == nil {
		return nil
	}
	unguarded, err := guardWarning(ctx, s.control, s.db.Publication, cat.Tables)
	if unguarded != nil {
		s.warnOnce(warnings)
	}
	return err
}

const causeWithdrawn = "it was taken out of the publication while it had no replica identity"

// withdrawBlocked takes the tables whose writes our own publication blocks out of it, and updates the catalog. It saves
// their gaps first. The caller holds s.mu if the session streams.
func (s *session) withdrawBlocked(ctx context.Context, cat *catalog) error {
	if s.db.Publication != "" || s.state.Restored || s.forked { // the publication is not this session's
		return nil
	}
	for i, r := range cat.Tables {
		if r == nil || !r.Listed || !r.blocksWrites(s.control.version) {
			continue
		}
		if known := s.state.Tables[s.tables[i].Source]; known != nil {
			known.note(doubtful(causeWithdrawn))
			known.Seen.Published = ""
			if err := s.save(ctx); err != nil {
				return err
			}
		}
		err := s.withdraw(ctx, cat.Publication, r)
		switch state := sqlState(err); {
		case state == insufficientPrivilege: // the table's fault reports what an administrator must do
		case state == lockTimeout && s.tables[i].Follows: // the table is suspended, and each check tries again
		case err != nil:
			return err
		}
	}
	return nil
}

// withdraw takes a table out of our publication.
func (s *session) withdraw(ctx context.Context, p *publication, r *relation) error {
	if p.member(r.OID) != nil { // two sources can read one table
		statement := "ALTER PUBLICATION " + sqldb.QuoteColumn(s.state.Slot) + " DROP TABLE " + r.only()
		if err := s.alterPublication(ctx, "unpublish "+r.Parts[0].Name+", which has no replica identity", statement); err != nil {
			return err
		}
		s.env.Logger.Warn("a table is taken out of the publication, which made the application's UPDATE and DELETE on it fail; "+
			"it is copied again once it has a replica identity", "table", r.Parts[0].Name)
	}
	p.Members = slices.DeleteFunc(p.Members, func(m member) bool { return m.OID == r.OID })
	r.Published, r.Listed = "", false
	return nil
}
