// Package pgcatalog describes a pipeline as PostgreSQL's system catalog would: as the relations of pg_catalog and
// information_schema, and with the functions that clients call on them. Clients query these like any other table, so
// nothing here depends on how a client words its queries.
package pgcatalog

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
	"github.com/tridentd/tridentd/internal/operate/pgvalue"
	"github.com/tridentd/tridentd/internal/plan"
)

// The names of the schemas that always exist.
const (
	systemSchema      = "pg_catalog"
	informationSchema = "information_schema"
)

// These OIDs are PostgreSQL's.
const (
	ownerOID         = 10 // of the only role, which has the name of the session's user
	heapOID          = 2
	btreeOID         = 403
	defaultCollation = 100
	cCollation       = 950
	tablespaceOID    = 1663
)

// The values of pg_class.relkind.
const (
	tableKind = "r"
	viewKind  = "v"
	indexKind = "i"
)

// Catalog describes one version of a pipeline. It does not change, and sessions share it.
type Catalog struct {
	Source *adhoc.Catalog

	database string
	schemas  []string
	classes  []*class
	byOID    map[uint32]*class
	byName   map[relname.Name]*class
	types    []*dataType
	typeOf   map[uint32]*dataType
	routines []string // the functions that read and write the types

	rows sync.Map // of each relation whose rows do not depend on the session, by *relation
}

// class is a table, a view or an index.
type class struct {
	relname.Name
	oid     uint32
	kind    string
	columns []sqlquery.Column
	source  *adhoc.Table // nil for an index, and in the system catalog
	key     *class       // the index of the primary key, or nil
	indexes []*class     // including key
	// These are for an index.
	table *class
	parts []indexPart
}

// indexPart is a column of an index.
type indexPart struct {
	number                 int // in the table, from 1
	descending, nullsFirst bool
	collation              string // if the index names one
}

// New returns the catalog of a pipeline with the given name.
func New(database string, source *adhoc.Catalog) *Catalog {
	c := &Catalog{
		Source: source, database: database, schemas: []string{systemSchema, informationSchema, relname.Public},
		byOID: map[uint32]*class{}, byName: map[relname.Name]*class{}, typeOf: map[uint32]*dataType{},
	}
	for _, r := range relations() {
		c.add(&class{Name: r.name, oid: r.oid, kind: r.kind, columns: r.Columns})
	}
	c.addBuiltInTypes()
	listed := listedTables(source.Tables)
	var added []*class
	for _, t := range listed {
		added = append(added, c.addTable(t))
	}
	for i, t := range listed { // afterwards, so that no index takes the name of a table
		c.addIndexes(added[i], t)
	}
	return c
}

// listedTables returns what the user has defined, by name. It leaves out the states of operators and of the engine,
// which a query can still read.
func listedTables(all []*adhoc.Table) []*adhoc.Table {
	isDeclared := func(t *adhoc.Table) bool { return t.Stored == nil || t.Stored.SQL != nil }
	inSQL := slices.ContainsFunc(all, isDeclared)
	listed := slices.DeleteFunc(slices.Clone(all), func(t *adhoc.Table) bool {
		if inSQL {
			return !isDeclared(t) || t.IsPart || t.Unreadable != ""
		}
		return t.Unreadable != "" || strings.HasPrefix(t.Name, "_") || strings.Contains(t.Name, ".")
	})
	slices.SortFunc(listed, func(a, b *adhoc.Table) int { return cmp.Compare(a.Name, b.Name) })
	return listed
}

// add gives a class its OID, unless it has one.
func (c *Catalog) add(k *class) *class {
	k.oid = cmp.Or(k.oid, pgvalue.StableOID("class", k.SQL()))
	for c.byOID[k.oid] != nil {
		k.oid++
	}
	c.classes = append(c.classes, k)
	c.byOID[k.oid] = k
	c.byName[k.Name] = k
	c.addSchema(k.Schema)
	return k
}

func (c *Catalog) addSchema(name string) {
	if !slices.Contains(c.schemas, name) {
		c.schemas = append(c.schemas, name)
	}
}

// nameOf splits the name of a state or of a type.
func nameOf(text string) relname.Name {
	if name, ok := relname.Parse(text); ok {
		return name
	}
	return relname.Name{Schema: relname.Public, Name: text}
}

// addTable lists a materialized view as a plain one: it is always current, and dashboards skip materialized views.
func (c *Catalog) addTable(t *adhoc.Table) *class {
	k := &class{Name: nameOf(t.Name), kind: viewKind, columns: slices.Clone(t.Columns), source: t}
	if t.Stored != nil && t.Stored.IsSource() {
		k.kind = tableKind
	}
	for i, column := range k.columns {
		k.columns[i].NotNull = k.kind == tableKind && isDeclaredNotNull(t, column.Name)
		if column.Type.Elem().IsEnum() {
			c.addEnum(column.Type.Elem())
		}
	}
	return c.add(k)
}

func isDeclaredNotNull(t *adhoc.Table, name string) bool {
	return slices.ContainsFunc(t.Stored.SQL, func(c plan.SQLColumn) bool {
		return c.Name == name && (c.NotNull || c.PrimaryKey)
	})
}

func (c *Catalog) addIndexes(k *class, t *adhoc.Table) {
	number := func(name string) int {
		return 1 + slices.IndexFunc(k.columns, func(column sqlquery.Column) bool { return column.Name == name })
	}
	if k.kind == tableKind && len(t.Key) > 0 {
		var parts []indexPart
		for _, name := range t.Key {
			parts = append(parts, indexPart{number: number(name)})
		}
		k.key = c.addIndex(k, k.Name.Name+"_pkey", parts)
	}
	if t.Stored == nil {
		return
	}
	for _, index := range t.Stored.Indexes {
		var parts []indexPart
		for _, column := range index.Columns {
			parts = append(parts, indexPart{number(column.Name), column.Descending, column.NullsFirst, column.Collation})
		}
		c.addIndex(k, nameOf(index.Name).Name, parts)
	}
}

func (c *Catalog) addIndex(table *class, name string, parts []indexPart) *class {
	k := &class{Name: relname.Name{Schema: table.Schema, Name: name}, kind: indexKind, table: table, parts: parts}
	for c.byName[k.Name] != nil {
		k.Name.Name += "1"
	}
	for _, p := range parts {
		column := table.columns[p.number-1]
		k.columns = append(k.columns, sqlquery.Column{
			Name: column.Name, Type: column.Type, Collation: cmp.Or(p.collation, column.Collation),
		})
	}
	table.indexes = append(table.indexes, k)
	return c.add(k)
}

func (k *class) isKey() bool { return k.table != nil && k.table.key == k }

func (k *class) isSystem() bool { return k.Schema == systemSchema || k.Schema == informationSchema }

// constraintOID is that of the primary key whose index k is.
func (k *class) constraintOID() uint32 { return pgvalue.StableOID("constraint", k.SQL()) }

func schemaOID(name string) uint32 {
	return cmp.Or(map[string]uint32{systemSchema: 11, relname.Public: 2200}[name], pgvalue.StableOID("schema", name))
}

func (c *Catalog) databaseOID() uint32 { return pgvalue.StableOID("database", c.database) }

func collationOf(t sqlfunc.Type) uint32 {
	switch pgvalue.OID(t.Elem()) {
	case sqlfunc.Text.OID(), sqlfunc.Char.OID(), varcharOID:
		return defaultCollation
	case sqltype.Identifier.OID():
		return cCollation
	}
	return 0
}

// cached returns the rows of a relation, and computes them only once.
func (c *Catalog) cached(r *relation, compute func(*Catalog) []row) [][]value.Value {
	if rows, ok := c.rows.Load(r); ok {
		return rows.([][]value.Value)
	}
	rows := r.values(compute(c))
	c.rows.Store(r, rows)
	return rows
}
