package pgcatalog

import (
	"maps"
	"strconv"

	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/operate/pgvalue"
)

// This file has the rows of information_schema.

// about returns a row with the columns that name a table, and further ones.
func (c *Catalog) about(k *class, more row) row {
	maps.Copy(more, row{"table_catalog": c.database, "table_schema": k.Schema, "table_name": k.Name.Name})
	return more
}

func tablesRow(c *Catalog, k *class) []row {
	kind, listed := map[string]string{tableKind: "BASE TABLE", viewKind: "VIEW"}[k.kind]
	if !listed {
		return nil
	}
	return []row{c.about(k, row{"table_type": kind, "is_insertable_into": "NO", "is_typed": "NO"})}
}

func viewsRow(c *Catalog, k *class) []row {
	if k.kind != viewKind {
		return nil
	}
	return []row{c.about(k, row{
		"check_option": "NONE", "is_updatable": "NO", "is_insertable_into": "NO", "is_trigger_updatable": "NO",
		"is_trigger_deletable": "NO", "is_trigger_insertable_into": "NO", "view_definition": c.viewDefinition(k),
	})}
}

func columnsRows(c *Catalog, k *class) (all []row) {
	if k.kind == indexKind {
		return nil
	}
	for i, column := range k.columns {
		t := c.typeOf[pgvalue.OID(column.Type)]
		r := c.about(k, row{
			"column_name": column.Name, "ordinal_position": i + 1, "is_nullable": "YES", "data_type": "USER-DEFINED",
			"udt_catalog": c.database, "udt_schema": t.Schema, "udt_name": t.Name.Name, "dtd_identifier": strconv.Itoa(i + 1),
			"is_self_referencing": "NO", "is_identity": "NO", "identity_cycle": "NO", "is_generated": "NEVER", "is_updatable": "NO",
		})
		if column.NotNull {
			r["is_nullable"] = "NO"
		}
		if t.category == "A" {
			r["data_type"] = "ARRAY"
		} else if t.Schema == systemSchema {
			r["data_type"] = (&scope{Catalog: c}).formatType(t.oid, nil)
		}
		if column.Collation != "" {
			maps.Copy(r, row{"collation_catalog": c.database, "collation_schema": systemSchema, "collation_name": column.Collation})
		}
		maps.Copy(r, dimensions(column.Type))
		all = append(all, r)
	}
	return all
}

// dimensions returns the length or the precision of a type.
func dimensions(t sqlfunc.Type) row {
	const longestText, mostDigits = 1 << 30, 6
	switch t.Plain() {
	case sqlfunc.Text, sqlfunc.Char:
		if t.Precision == 0 {
			return row{"character_octet_length": longestText}
		}
		return row{"character_maximum_length": t.Precision, "character_octet_length": 4 * t.Precision}
	case sqlfunc.Int2, sqlfunc.Int4, sqlfunc.Int8:
		return row{"numeric_precision": 8 * int(pgvalue.Size(t)), "numeric_precision_radix": 2, "numeric_scale": 0}
	case sqlfunc.Float4:
		return row{"numeric_precision": 24, "numeric_precision_radix": 2}
	case sqlfunc.Float8:
		return row{"numeric_precision": 53, "numeric_precision_radix": 2}
	case sqlfunc.Numeric:
		if t.Precision == 0 {
			return row{"numeric_precision_radix": 10}
		}
		return row{"numeric_precision": t.Precision, "numeric_precision_radix": 10, "numeric_scale": t.Scale}
	case sqlfunc.Date:
		return row{"datetime_precision": 0}
	case sqlfunc.Time, sqlfunc.Timestamp, sqlfunc.Timestamptz, sqlfunc.Interval:
		if t.Precision == 0 {
			return row{"datetime_precision": mostDigits}
		}
		return row{"datetime_precision": t.Scale}
	}
	return nil
}

// aboutKey returns a row that names the primary key whose index is k, and its table. more holds the other columns.
func (c *Catalog) aboutKey(k *class, more row) row {
	maps.Copy(more, row{"constraint_catalog": c.database, "constraint_schema": k.Schema, "constraint_name": k.Name.Name})
	return c.about(k.table, more)
}

func tableConstraintsRow(c *Catalog, k *class) []row {
	if !k.isKey() {
		return nil
	}
	return []row{c.aboutKey(k, row{"constraint_type": "PRIMARY KEY", "is_deferrable": "NO", "initially_deferred": "NO", "enforced": "YES"})}
}

func keyColumnRows(numbered bool) func(*Catalog, *class) []row {
	return func(c *Catalog, k *class) (all []row) {
		for i := 0; k.isKey() && i < len(k.columns); i++ {
			all = append(all, c.aboutKey(k, row{"column_name": k.columns[i].Name}))
			if numbered {
				all[i]["ordinal_position"] = i + 1
			}
		}
		return all
	}
}
