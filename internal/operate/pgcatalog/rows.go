package pgcatalog

import (
	"maps"
	"net"
	"slices"
	"strconv"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/operate/pgvalue"
)

// sharedRows has the rows of the relations that are the same for all sessions. A relation that is neither here nor in
// sessionRows is empty.
var sharedRows = map[string]func(*Catalog) []row{
	"pg_catalog.pg_namespace": func(c *Catalog) (all []row) {
		for _, name := range c.schemas {
			all = append(all, row{"oid": schemaOID(name), "nspname": name, "nspowner": ownerOID})
		}
		return all
	},
	"pg_catalog.pg_class":      eachClass(classRow),
	"pg_catalog.pg_attribute":  eachClass(attributeRows),
	"pg_catalog.pg_index":      eachClass(indexRow),
	"pg_catalog.pg_constraint": eachClass(constraintRow),
	"pg_catalog.pg_type":       typeRows,
	"pg_catalog.pg_enum": func(c *Catalog) (all []row) {
		for _, t := range c.types {
			for i, label := range t.labels {
				oid := pgvalue.StableOID("label", t.SQL()+label)
				all = append(all, row{"oid": oid, "enumtypid": t.oid, "enumsortorder": float64(i + 1), "enumlabel": label})
			}
		}
		return all
	},
	"pg_catalog.pg_range": rangeRows,
	"pg_catalog.pg_proc": func(c *Catalog) (all []row) {
		for _, name := range c.routines {
			all = append(all, row{
				"oid": routineOID(name), "proname": name, "pronamespace": schemaOID(systemSchema), "proowner": ownerOID,
				"prokind": "f", "provolatile": "i", "proparallel": "s", "prosrc": name,
			})
		}
		return all
	},
	"pg_catalog.pg_am": func(*Catalog) []row {
		return []row{{"oid": heapOID, "amname": "heap", "amtype": "t"}, {"oid": btreeOID, "amname": "btree", "amtype": "i"}}
	},
	"pg_catalog.pg_opclass": func(c *Catalog) (all []row) {
		for _, t := range c.types {
			all = append(all, row{
				"oid": operatorClassOID(t.oid), "opcmethod": btreeOID, "opcname": t.Name.Name + "_ops",
				"opcnamespace": schemaOID(systemSchema), "opcowner": ownerOID, "opcintype": t.oid, "opcdefault": true,
			})
		}
		return all
	},
	"pg_catalog.pg_collation": collationRows,
	"pg_catalog.pg_tablespace": func(*Catalog) []row {
		return []row{{"oid": tablespaceOID, "spcname": "pg_default", "spcowner": ownerOID}}
	},
	"pg_catalog.pg_database": func(c *Catalog) []row {
		ctype := "C"
		if c.Source.Locale.Unicode {
			ctype = "C.UTF-8"
		}
		return []row{c.withDatabaseCollation(row{
			"oid": c.databaseOID(), "datname": c.database, "datdba": ownerOID, "encoding": utf8Encoding,
			"datallowconn": true, "datconnlimit": -1, "dattablespace": tablespaceOID, "datctype": ctype,
		})}
	},
	"pg_catalog.pg_stat_user_tables":  eachClass(statisticsRow),
	"pg_catalog.pg_stat_all_tables":   eachClass(statisticsRow),
	"pg_catalog.pg_stat_user_indexes": eachClass(indexStatisticsRow),
	"pg_catalog.pg_stat_all_indexes":  eachClass(indexStatisticsRow),
	"pg_catalog.pg_get_keywords()":    keywordRows,

	"information_schema.tables":                  eachClass(tablesRow),
	"information_schema.views":                   eachClass(viewsRow),
	"information_schema.columns":                 eachClass(columnsRows),
	"information_schema.table_constraints":       eachClass(tableConstraintsRow),
	"information_schema.key_column_usage":        eachClass(keyColumnRows(true)),
	"information_schema.constraint_column_usage": eachClass(keyColumnRows(false)),
}

// sessionRows has the rows of the relations that depend on the session.
var sessionRows = map[string]func(*env) []row{
	"pg_catalog.pg_roles": func(e *env) []row {
		return []row{{
			"oid": ownerOID, "rolname": e.user, "rolsuper": false, "rolinherit": true, "rolcreaterole": false, "rolcreatedb": false,
			"rolcanlogin": true, "rolreplication": false, "rolconnlimit": -1, "rolpassword": "********", "rolbypassrls": false,
		}}
	},
	"pg_catalog.pg_user": func(e *env) []row {
		return []row{{
			"usename": e.user, "usesysid": ownerOID, "usecreatedb": false, "usesuper": false, "userepl": false,
			"usebypassrls": false, "passwd": "********",
		}}
	},
	"pg_catalog.pg_settings": func(e *env) (all []row) {
		for _, s := range e.session.Settings() {
			all = append(all, row{"name": s[0], "setting": s[1], "vartype": "string", "pending_restart": false})
		}
		return all
	},
	"pg_catalog.pg_stat_activity": activityRows,
	"pg_catalog.pg_tables": ofKind(tableKind, func(e *env, k *class) row {
		return row{
			"schemaname": k.Schema, "tablename": k.Name.Name, "tableowner": e.user, "hasindexes": len(k.indexes) > 0,
			"hasrules": false, "hastriggers": false, "rowsecurity": false,
		}
	}),
	"pg_catalog.pg_views": ofKind(viewKind, func(e *env, k *class) row {
		return row{"schemaname": k.Schema, "viewname": k.Name.Name, "viewowner": e.user, "definition": e.viewDefinition(k)}
	}),
	"pg_catalog.pg_indexes": ofKind(indexKind, func(e *env, k *class) row {
		return row{"schemaname": k.Schema, "tablename": k.table.Name.Name, "indexname": k.Name.Name, "indexdef": e.indexDefinition(k, false)}
	}),
	"information_schema.schemata": func(e *env) (all []row) {
		for _, name := range e.schemas {
			all = append(all, row{"catalog_name": e.database, "schema_name": name, "schema_owner": e.user})
		}
		return all
	},
}

// utf8Encoding is PostgreSQL's number for UTF8.
const utf8Encoding = 6

func eachClass(rows func(*Catalog, *class) []row) func(*Catalog) []row {
	return func(c *Catalog) (all []row) {
		for _, k := range c.classes {
			all = append(all, rows(c, k)...)
		}
		return all
	}
}

func ofKind(kind string, one func(*env, *class) row) func(*env) []row {
	return func(e *env) (all []row) {
		for _, k := range e.classes {
			if k.kind == kind {
				all = append(all, one(e, k))
			}
		}
		return all
	}
}

// classRow leaves relpages at 0. DuckDB would otherwise read a table in ranges of ctid.
func classRow(_ *Catalog, k *class) []row {
	identity := "n"
	if k.kind == tableKind && !k.isSystem() {
		identity = "d"
	}
	return []row{{
		"oid": k.oid, "relname": k.Name.Name, "relnamespace": schemaOID(k.Schema), "relowner": ownerOID,
		"relam": map[string]int{tableKind: heapOID, indexKind: btreeOID}[k.kind], "reltuples": -1.0,
		"relhasindex": len(k.indexes) > 0, "relpersistence": "p", "relkind": k.kind, "relnatts": len(k.columns),
		"relispopulated": true, "relreplident": identity,
	}}
}

func statisticsRow(_ *Catalog, k *class) []row {
	if k.kind != tableKind || k.isSystem() {
		return nil
	}
	return []row{{"relid": k.oid, "schemaname": k.Schema, "relname": k.Name.Name}}
}

func indexStatisticsRow(_ *Catalog, k *class) []row {
	if k.kind != indexKind {
		return nil
	}
	return []row{{
		"relid": k.table.oid, "indexrelid": k.oid, "schemaname": k.Schema, "relname": k.table.Name.Name,
		"indexrelname": k.Name.Name,
	}}
}

// storage returns the columns that say how PostgreSQL would store a type.
func storage(t *dataType) (byValue bool, align, kind string) {
	byValue = slices.Contains([]int{1, 2, 4, 8}, t.size)
	align, kind = map[int]string{1: "c", 2: "s", 8: "d"}[t.size], "p"
	if align == "" {
		align = "i"
	}
	if t.Name.Name == "numeric" {
		kind = "m"
	} else if t.size == -1 {
		kind = "x"
	}
	return byValue, align, kind
}

func attributeRows(c *Catalog, k *class) (all []row) {
	for i, column := range k.columns {
		t := c.typeOf[pgvalue.OID(column.Type)]
		byValue, align, kind := storage(t)
		dimensions := 0
		if t.element != nil {
			dimensions = 1
		}
		all = append(all, row{
			"attrelid": k.oid, "attname": column.Name, "atttypid": t.oid, "attstattarget": -1, "attlen": t.size, "attnum": i + 1,
			"attndims": dimensions, "attcacheoff": -1, "atttypmod": int(column.Type.Modifier()), "attbyval": byValue,
			"attalign": align, "attstorage": kind, "attnotnull": column.NotNull, "attislocal": true,
			"attcollation": columnCollation(column),
		})
	}
	return all
}

func operatorClassOID(typeOID uint32) uint32 {
	return pgvalue.StableOID("operator class", strconv.FormatUint(uint64(typeOID), 10))
}

func (k *class) numbers() (all []int) {
	for _, p := range k.parts {
		all = append(all, p.number)
	}
	return all
}

func indexRow(_ *Catalog, k *class) []row {
	if k.kind != indexKind {
		return nil
	}
	var collations, classes []uint32
	options := make([]int, len(k.parts))
	for i, p := range k.parts {
		collations = append(collations, columnCollation(k.columns[i]))
		classes = append(classes, operatorClassOID(pgvalue.OID(k.columns[i].Type)))
		if p.descending {
			options[i] |= 1
		}
		if p.nullsFirst {
			options[i] |= 2
		}
	}
	return []row{{
		"indexrelid": k.oid, "indrelid": k.table.oid, "indnatts": len(k.parts), "indnkeyatts": len(k.parts),
		"indisunique": k.isKey(), "indisprimary": k.isKey(), "indimmediate": true, "indisvalid": true, "indisready": true,
		"indislive": true, "indkey": k.numbers(), "indcollation": collations, "indclass": classes, "indoption": options,
	}}
}

func constraintRow(_ *Catalog, k *class) []row {
	if !k.isKey() {
		return nil
	}
	return []row{{
		"oid": k.constraintOID(), "conname": k.Name.Name, "connamespace": schemaOID(k.Schema), "contype": "p",
		"convalidated": true, "conrelid": k.table.oid, "conindid": k.oid, "confupdtype": " ", "confdeltype": " ",
		"confmatchtype": " ", "conislocal": true, "connoinherit": true, "conkey": k.numbers(),
	}}
}

func typeRows(c *Catalog) (all []row) {
	for _, t := range c.types {
		byValue, align, kind := storage(t)
		r := row{
			"oid": t.oid, "typname": t.Name.Name, "typnamespace": schemaOID(t.Schema), "typowner": ownerOID, "typlen": t.size,
			"typbyval": byValue, "typtype": t.kind, "typcategory": t.category, "typisdefined": true, "typdelim": ",",
			"typalign": align, "typstorage": kind, "typtypmod": -1, "typcollation": t.collation,
		}
		for i, column := range []string{"typinput", "typoutput", "typreceive", "typsend"} {
			r[column] = routineOID(t.routine(routineSuffixes[i]))
		}
		if t.element != nil {
			r["typelem"] = t.element.oid
		}
		if t.array != nil {
			r["typarray"] = t.array.oid
		}
		all = append(all, r)
	}
	return all
}

func rangeRows(c *Catalog) (all []row) {
	s := scope{Catalog: c}
	oid := func(name string) uint32 { return s.findType([]string{name}).oid }
	for _, r := range [][2]string{
		{"int4", "int4"}, {"int8", "int8"}, {"num", "numeric"}, {"date", "date"}, {"ts", "timestamp"}, {"tstz", "timestamptz"},
	} {
		all = append(all, row{"rngtypid": oid(r[0] + "range"), "rngsubtype": oid(r[1]), "rngmultitypid": oid(r[0] + "multirange")})
	}
	return all
}

func keywordRows(*Catalog) (all []row) {
	kinds := map[ast.KeywordKind][2]string{
		ast.KeywordKind_UNRESERVED_KEYWORD:     {"U", "unreserved"},
		ast.KeywordKind_COL_NAME_KEYWORD:       {"C", "unreserved (cannot be function or type name)"},
		ast.KeywordKind_TYPE_FUNC_NAME_KEYWORD: {"T", "reserved (can be function or type name)"},
		ast.KeywordKind_RESERVED_KEYWORD:       {"R", "reserved"},
	}
	for _, word := range slices.Sorted(maps.Keys(parse.Keywords())) {
		kind := kinds[parse.Keywords()[word]]
		all = append(all, row{"word": word, "catcode": kind[0], "catdesc": kind[1]})
	}
	return all
}

func activityRows(e *env) (all []row) {
	for _, s := range e.session.Sessions() {
		r := row{
			"datid": e.databaseOID(), "datname": e.database, "pid": int(s.PID), "usesysid": ownerOID, "usename": s.User,
			"application_name": s.Application, "backend_start": s.Started, "state_change": s.Since, "state": s.State,
			"query": s.Query, "backend_type": "client backend",
		}
		if s.State == "active" {
			r["query_start"] = s.Since
		}
		if host, port, err := net.SplitHostPort(s.Address); err == nil {
			r["client_addr"] = host
			r["client_port"], _ = strconv.Atoi(port) // the address is a socket's
		}
		all = append(all, r)
	}
	return all
}
