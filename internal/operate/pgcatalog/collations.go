package pgcatalog

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/collation"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/operate/pgvalue"
)

var builtInCollations = map[string]uint32{
	sqlfunc.DefaultCollation: defaultCollation, collation.C: cCollation, "POSIX": cCollation + 1,
}

func collationOID(name string) uint32 {
	return cmp.Or(builtInCollations[name], pgvalue.StableOID("collation", name))
}

// columnCollation returns the OID of a column's collation, or 0 if its type has none.
func columnCollation(column sqlquery.Column) uint32 {
	ofType := collationOf(column.Type)
	if ofType == 0 || column.Collation == "" {
		return ofType
	}
	return collationOID(column.Collation)
}

// collationRows lists the built-in collations, and those that the pipeline's columns and indexes have.
func collationRows(c *Catalog) (all []row) {
	names := []string{sqlfunc.DefaultCollation, collation.C, "POSIX"}
	add := func(name string) {
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	add(c.Source.Locale.Collation)
	for _, k := range c.classes {
		for _, column := range k.columns {
			add(column.Collation)
		}
	}
	for _, name := range names {
		r := row{
			"oid": collationOID(name), "collname": name, "collprovider": "c",
			"collnamespace": schemaOID(systemSchema), "collowner": ownerOID, "collisdeterministic": true, "collencoding": -1,
		}
		switch tag, isICU := collation.Language(name); {
		case name == sqlfunc.DefaultCollation:
			r["collprovider"] = "d"
		case isICU:
			maps.Copy(r, row{"collprovider": "i", "colliculocale": tag})
		default:
			maps.Copy(r, row{"collcollate": name, "collctype": name})
		}
		if collation.IsLinguistic(name) && name != sqlfunc.DefaultCollation {
			r["collversion"] = collation.Version
		}
		all = append(all, r)
	}
	return all
}

// withDatabaseCollation adds the pipeline's collation to a row of pg_database.
func (c *Catalog) withDatabaseCollation(r row) row {
	name := cmp.Or(c.Source.Locale.Collation, collation.C)
	maps.Copy(r, row{"datlocprovider": "c", "datcollate": name})
	if tag, isICU := collation.Language(name); isICU {
		maps.Copy(r, row{"datlocprovider": "i", "daticulocale": tag})
	}
	return r
}
