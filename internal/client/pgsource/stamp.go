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
const stampQuery = `SELECT sha256(string_agg(xmin::text, ' ')::bytea) FROM (
  SELECT xmin FROM pg_attribute WHERE attrelid = ANY ('{%[1]s}') AND attnum > 0
  UNION ALL SELECT xmin FROM pg_index WHERE indrelid = ANY ('{%[1]s}')
  UNION ALL SELECT xmin FROM pg_namespace WHERE oid IN (SELECT relnamespace FROM pg_class WHERE oid = ANY ('{%[1]s}'))
  UNION ALL SELECT xmin FROM pg_class WHERE oid = ANY ('{%[2]s}')
  UNION ALL SELECT xmin FROM pg_inherits WHERE inhparent = ANY ('{%[2]s}')
  UNION ALL SELECT xmin FROM pg_publication_rel WHERE prrelid = ANY ('{%[2]s}')
  UNION ALL SELECT xmin FROM pg_enum WHERE oid = ANY ('{%[3]s}')
  UNION ALL SELECT xmin FROM pg_depend WHERE refclassid = 'pg_publication'::regclass
    AND refobjid = (SELECT oid FROM pg_publication WHERE pubname = %[4]s) AND classid <> 'pg_publication_rel'::regclass
  UNION ALL SELECT xmin FROM pg_publication WHERE pubname = %[4]s) versions`

// reviewIfChanged is reviewAll, unless the stamp is that of the last call. The caller holds s.mu.
func (s *session) reviewIfChanged(ctx context.Context) error {
	var relations, parts, labels []string
	for _, source := range slices.Sorted(maps.Keys(s.state.Tables)) {
		seen := s.state.Tables[source].Seen
		relations = append(relations, oidText(seen.OID))
		for _, p := range seen.Parts {
			parts = append(parts, oidText(p.OID))
		}
		for _, c := range seen.Columns { // order: sorted below
			labels = slices.AppendSeq(labels, maps.Keys(c.Labels)) // order: sorted below
			for _, oid := range c.Composites {
				relations = append(relations, oidText(oid))
			}
		}
	}
	list := func(oids []string) string { return strings.Join(slices.Sorted(slices.Values(oids)), ",") }
	query := fmt.Sprintf(stampQuery, list(relations), list(parts), list(labels), sqldb.Literal(s.publicationName()))
	row, err := s.control.repeated(ctx, "read the catalog", "stamp", query)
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
