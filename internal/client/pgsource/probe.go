package pgsource

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/client/sqldb"
)

// Each read of one's own writes must know that no definition has changed, and should not cost more in a wide database.
// A probe finds that out without reading the relations' rows in the catalog, because the server tracks them already: it
// analyzes a prepared statement again after any change of a relation that the statement has as a regclass constant, and
// after any change of a schema. The literal 'now' shows that, since it is evaluated during the analysis.
//
// The server invalidates the statement before it acknowledges the commit of the change, or releases its locks. It also
// does so for harmless causes such as ANALYZE, so a new result only says that the catalog has to be read.

// probeQuery returns a statement for conn.repeated. Its result changes with any schema, with the definitions of some
// relations, and with the texts that the query others returns. It locks no table or view.
func probeQuery(relations []uint32, others string) string {
	const query = `SELECT concat('now'::timestamptz, ' ', sum(hashtextextended(item, 0))) FROM (
%s) others (item) WHERE true OR ARRAY[%s]::regclass[] IS NULL`
	constant := func(oid uint32) string { return "'" + oidText(oid) + "'::regclass" }
	return fmt.Sprintf(query, others, join(sortedSet(relations), constant))
}

// sortedSet makes the text of a prepared statement independent of the order of some OIDs.
func sortedSet(oids []uint32) []uint32 { return slices.Compact(slices.Sorted(slices.Values(oids))) }

func oidArray(oids []uint32) string { return "'{" + join(sortedSet(oids), oidText) + "}'::oid[]" }

func nameArray(names []string) string { return "ARRAY[" + join(names, sqldb.Literal) + "]::name[]" }
