package pgsource

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// Each read of one's own writes must know that the tables' definitions are as they were, and a review costs too much for
// that. A stamp is a digest of the versions of the catalog's rows that a gap can come from.

// stampQuery takes the OIDs of the tables, of all their parts and of their labels, and the name of the publication.
const stampQuery = `SELECT sha256(string_agg(xmin::text, ' ' ORDER BY xmin::text::int8)::bytea) FROM (
  SELECT xmin FROM pg_attribute WHERE attrelid = ANY (%[1]s) AND attnum > 0
  UNION ALL SELECT xmin FROM pg_index WHERE indrelid = ANY (%[1]s)
  UNION ALL SELECT xmin FROM pg_namespace WHERE oid IN (SELECT relnamespace FROM pg_class WHERE oid = ANY (%[1]s))
  UNION ALL SELECT xmin FROM pg_class WHERE oid = ANY (%[2]s)
  UNION ALL SELECT xmin FROM pg_inherits WHERE inhparent = ANY (%[2]s)
  UNION ALL SELECT xmin FROM pg_publication_rel WHERE prrelid = ANY (%[2]s)
  UNION ALL SELECT xmin FROM pg_enum WHERE oid = ANY (%[3]s)
  UNION ALL SELECT xmin FROM pg_depend WHERE refclassid = 'pg_publication'::regclass
    AND refobjid = (SELECT oid FROM pg_publication WHERE pubname = %[4]s) AND classid <> 'pg_publication_rel'::regclass
  UNION ALL SELECT xmin FROM pg_publication WHERE pubname = %[4]s) versions`

// stampProbe has the rows of stampQuery that belong to no relation or schema. It takes the OIDs of the labels, and the
// name of the publication.
const stampProbe = `SELECT concat(oid, ' ', xmin) FROM pg_enum WHERE %[1]s <> '{}' AND oid = ANY (%[1]s)
  UNION ALL SELECT concat(oid, ' ', xmin) FROM pg_publication WHERE pubname = %[2]s`

// stamped returns what the stamp covers. labels is an array of OIDs, as SQL.
func (s *state) stamped() (relations, parts []uint32, labels string) {
	var labelOIDs []string
	for _, known := range s.Tables { // order: the queries sort them
		relations = append(relations, known.Seen.OID)
		for _, p := range known.Seen.Parts {
			parts = append(parts, p.OID)
		}
		for _, c := range known.Seen.Columns { // order: likewise
			labelOIDs = slices.AppendSeq(labelOIDs, maps.Keys(c.Labels)) // order: sorted below
			relations = append(relations, c.Composites...)
		}
	}
	slices.Sort(labelOIDs)
	return relations, parts, "'{" + strings.Join(slices.Compact(labelOIDs), ",") + "}'::oid[]"
}

func (s *state) stampQuery(publication string) string {
	relations, parts, labels := s.stamped()
	return fmt.Sprintf(stampQuery, oidArray(relations), oidArray(parts), labels, sqldb.Literal(publication))
}

func (s *state) stampProbe(publication string) string {
	relations, parts, labels := s.stamped()
	return probeQuery(slices.Concat(relations, parts), fmt.Sprintf(stampProbe, labels, sqldb.Literal(publication)))
}

// reviewAcknowledged is reviewIfChanged for the changes whose commits the server has acknowledged. A probe shows those,
// at a cost that does not grow with the number of tables. The caller holds s.mu.
func (s *session) reviewAcknowledged(ctx context.Context) error {
	probed, err := s.runProbe(ctx)
	if err != nil || s.hasReviewed(probed) {
		return err
	}
	if err := s.reviewIfChanged(ctx); err != nil {
		return err
	}
	s.control.probed = probed
	return nil
}

// runProbe returns the result of the state's stampProbe, which is never empty.
func (s *session) runProbe(ctx context.Context) (string, error) {
	if s.probe == "" {
		s.probe = s.state.stampProbe(s.publicationName())
	}
	row, err := s.control.repeated(ctx, "read the catalog", "probe", s.probe)
	if err != nil {
		return "", err
	}
	return row[0], nil
}

// hasReviewed reports whether a review has succeeded since the probe first had a result, and is still valid.
func (s *session) hasReviewed(probed string) bool { return !s.ending && probed == s.control.probed }

// forgetReviews makes the next check review the catalog, even if that has not changed.
func (s *session) forgetReviews() {
	s.stamp = ""
	s.control.probed = ""
}

// reviewIfChanged is reviewAll, unless the stamp is that of the last call. The caller holds s.mu.
func (s *session) reviewIfChanged(ctx context.Context) error {
	row, err := s.control.repeated(ctx, "read the catalog", "stamp", s.state.stampQuery(s.publicationName()))
	if err != nil || s.stamp != "" && row[0] == s.stamp {
		return err
	}
	if err := s.reviewAll(ctx); err != nil {
		return err
	}
	s.stamp = row[0]
	return nil
}

func oidText(oid uint32) string { return strconv.FormatUint(uint64(oid), 10) }
