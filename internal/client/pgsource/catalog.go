package pgsource

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/client/sqldb"
)

//go:embed catalog.sql
var catalogQuery string

// catalog is what the server says about our tables at one moment.
type catalog struct {
	// Synchronous is the setting synchronous_standby_names.
	Synchronous string `json:"synchronous"`
	// Horizon is the oldest transaction that was running. The catalog shows the effects of all earlier ones.
	Horizon uint32 `json:"horizon"`
	// Census covers the entries of all publications.
	Census entryCensus `json:"census"`
	// Publication is nil if it does not exist.
	Publication *publication `json:"publication"`
	// Tables is in the order of the receiver's tables. It has nil for one that does not exist.
	Tables []*relation `json:"-"`
}

type publication struct {
	OID uint32 `json:"oid"`
	// Version changes when the publication is recreated or its options change.
	Version   string   `json:"version"`
	Owner     uint32   `json:"owner"`
	Owned     bool     `json:"owned"` // our user may change it
	AllTables bool     `json:"all_tables"`
	ViaRoot   bool     `json:"via_root"`
	Complete  bool     `json:"complete"` // it publishes all kinds of changes
	Members   []member `json:"members"`
	// Rows locates the versions of its row in pg_publication that have not been vacuumed. It may be empty.
	Rows []string `json:"rows"`
	// BySchema has those of our tables that it covers FOR TABLES IN SCHEMA. The text changes when the schema is added
	// again, and when the table is moved.
	BySchema map[uint32]string `json:"by_schema"`
}

// member is a table that has been added to a publication.
type member struct {
	OID      uint32 `json:"oid"`
	Name     string `json:"name"`  // as SQL
	Entry    uint32 `json:"entry"` // changes when the table is added again
	Filtered bool   `json:"filtered"`
	Columns  []int  `json:"columns"` // nil for all
}

// member returns the entry of a table, or nil. p may be nil.
func (p *publication) member(oid uint32) *member {
	if p == nil {
		return nil
	}
	if i := slices.IndexFunc(p.Members, func(m member) bool { return m.OID == oid }); i >= 0 {
		return &p.Members[i]
	}
	if p.AllTables || p.BySchema[oid] != "" {
		return &member{OID: oid}
	}
	return nil
}

// reroutes reports whether changes of a table may be published under another relation than the one that has the row.
func (p *publication) reroutes(r *relation) bool {
	return p.ViaRoot && (r.Kind == partitionedTable || r.IsPartition)
}

// The kinds of relations that can be read.
const (
	plainTable       = "r"
	partitionedTable = "p"
)

// relation is the definition of a table. The state keeps it: see relation.lasting.
type relation struct {
	OID  uint32 `json:"oid"`
	Kind string `json:"kind"`
	// Published identifies the publication and the table's entry in it. It is empty if there is none.
	Published string `json:"published,omitempty"`
	// Publisher is the owner of that publication, or 0 if it is not known.
	Publisher uint32 `json:"publisher,omitempty"`
	// Entry is the part of Published that does not depend on the publication's options and owner.
	Entry string `json:"entry,omitempty"`
	// PublicationRows is publication.Rows.
	PublicationRows []string `json:"publication_rows,omitempty"`
	// Listed says that the publication names the table itself. The server then refuses to make it unlogged.
	Listed bool `json:"listed,omitempty"`
	// Columns has those of the declared columns that exist.
	Columns map[string]column `json:"columns"`
	// Parts has the table itself, and then its partitions at any depth.
	Parts []part `json:"parts"`
	// Guards has the index.ID of each constraint that makes the declared key unique, sorted.
	Guards []uint32 `json:"guards,omitempty"`

	// Types has the types of Columns and of Generations.
	Types       map[string]columnType `json:"types,omitempty"`
	IsPartition bool                  `json:"is_partition,omitempty"`
	Readable    bool                  `json:"readable,omitempty"`
	Owned       bool                  `json:"owned,omitempty"`
	RowSecurity bool                  `json:"row_security,omitempty"` // a policy applies to our user
	Inherited   bool                  `json:"inherited,omitempty"`    // it has children that are not partitions
	HasPolicies bool                  `json:"has_policies,omitempty"` // row-level security is enabled
	AllColumns  []string              `json:"all_columns,omitempty"`  // also those that are not declared
	// PartitionedBy is empty unless the table is partitioned by one column, in the usual order of its type.
	PartitionedBy string `json:"partitioned_by,omitempty"`
	// Locked says that another session's lock has kept a generated column from being compared.
	Locked bool `json:"-"`
	// Generations has the generated columns, and Miscomputed says how those of the pipeline differ from them.
	Generations map[string]generation `json:"generations,omitempty"`
	Miscomputed map[string]string     `json:"-"`
	// Ordinary names all other columns. Switches are the adoptions that make the pipeline replicate a column that it
	// computes, or the reverse.
	Ordinary []string            `json:"ordinary,omitempty"`
	Switches []receiver.Adoption `json:"-"`
	// Unsettled has the differences in settings and collations that affect its readers: see comparisons.markTables.
	Unsettled []warning `json:"-"`

	// These are empty without follow_schema. Unusable says why columns are not in Columns and Types: see setAside.
	Unusable  map[string]string   `json:"-"`
	Adoptions []receiver.Adoption `json:"-"`
}

type column struct {
	Number     int               `json:"number"`
	Type       uint32            `json:"type"`
	Modifier   int32             `json:"modifier,omitempty"`
	Version    uint32            `json:"version"`               // the transaction that has last changed its definition
	HasMissing bool              `json:"has_missing,omitempty"` // old rows lack it, and take its default
	Generated  string            `json:"generated,omitempty"`   // its expression
	Labels     map[string]string `json:"labels,omitempty"`      // of the enums in it, by their OIDs
	// LabelVersions has the transaction that has added or last changed each of Labels.
	LabelVersions map[string]uint32 `json:"label_versions,omitempty"`
	// Composites has the pg_class OIDs of the composite types in it, and Fields identifies their attributes.
	Composites []uint32 `json:"composites,omitempty"`
	Fields     string   `json:"fields,omitempty"`
}

// part is a table or one of its partitions.
type part struct {
	OID     uint32 `json:"oid"`
	Name    string `json:"name"` // as SQL
	Kind    string `json:"kind"`
	Link    uint32 `json:"link,omitempty"` // the transaction that has made it a partition
	File    uint32 `json:"file"`
	Toast   uint32 `json:"toast,omitempty"`
	Version uint32 `json:"version"` // the transaction that has last changed its row in pg_class
	// Bound has the values of the table's direct partition that it is, or is a part of, as SQL.
	Bound string `json:"bound,omitempty"`

	Logged        bool    `json:"logged,omitempty"`
	Identity      string  `json:"identity,omitempty"` // pg_class.relreplident
	Rows          int64   `json:"rows,omitempty"`     // an estimate
	HasGenerated  bool    `json:"has_generated,omitempty"`
	NeverAttached bool    `json:"never_attached,omitempty"` // it was created as a partition, and so empty
	Unique        []index `json:"unique,omitempty"`
}

type index struct {
	ID        uint32   `json:"id"` // of its constraint, which outlasts a REINDEX CONCURRENTLY, or else its own
	Primary   bool     `json:"primary"`
	Identity  bool     `json:"identity"`
	Immediate bool     `json:"immediate"`
	Columns   []string `json:"columns"`
}

// lasting returns a copy with only what later definitions are compared with.
func (r *relation) lasting() *relation {
	kept := &relation{OID: r.OID, Kind: r.Kind, Published: r.Published, Listed: r.Listed, Columns: r.Columns, Guards: r.Guards}
	kept.Publisher = r.Publisher
	kept.Entry = r.Entry
	kept.Generations = r.Generations
	kept.PublicationRows = r.PublicationRows
	for _, p := range r.Parts {
		kept.Parts = append(kept.Parts, part{
			OID: p.OID, Name: p.Name, Kind: p.Kind, Link: p.Link, File: p.File, Toast: p.Toast, Version: p.Version, Bound: p.Bound,
		})
	}
	return kept
}

// guardsOf returns Guards for a key. A deferrable constraint allows duplicates for a moment, and so is none.
func (r *relation) guardsOf(key []string) (ids []uint32) {
	for _, x := range r.Parts[0].Unique {
		if x.Immediate && containsAll(key, x.Columns) {
			ids = append(ids, x.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// canBeUnlogged reports whether the table's leaves can be made unlogged while it is published.
func (r *relation) canBeUnlogged() bool { return r.Kind == partitionedTable || !r.Listed }

// isPartitioned reports whether r, which may be nil, is a partitioned table.
func (r *relation) isPartitioned() bool { return r != nil && r.Kind == partitionedTable }

// leaves returns the parts that have rows.
func (r *relation) leaves() []part {
	return slices.DeleteFunc(slices.Clone(r.Parts), func(p part) bool { return p.Kind == partitionedTable })
}

// part returns one of the parts, or nil.
func (r *relation) part(oid uint32) *part {
	if i := slices.IndexFunc(r.Parts, func(p part) bool { return p.OID == oid }); i >= 0 {
		return &r.Parts[i]
	}
	return nil
}

// only returns the table as statements must name it, so that they cover its partitions but no other children.
func (r *relation) only() string {
	if r.Kind == partitionedTable {
		return r.Parts[0].Name
	}
	return "ONLY " + r.Parts[0].Name
}

// wantedTables returns a query with a row for each table: its index, its schema, its name and its declared columns.
func wantedTables(tables []receiver.Table) string {
	if len(tables) == 0 {
		return "SELECT 0, NULL::name, NULL::name, NULL::name[] AS columns WHERE false"
	}
	var wanted []string
	for i, t := range tables {
		name, _ := relname.Parse(t.Name) // it is Qualified
		wanted = append(wanted, fmt.Sprintf("(%d, %s::name, %s::name, ARRAY[%s]::name[])",
			i, sqldb.Literal(name.Schema), sqldb.Literal(name.Name), join(t.Columns, sqldb.Literal)))
	}
	return "VALUES " + strings.Join(wanted, ", ")
}

// readCatalog describes some tables and the named publication.
func readCatalog(ctx context.Context, c *conn, publicationName string, tables []receiver.Table) (*catalog, error) {
	const op = "read the catalog"
	parameters := strings.NewReplacer(
		"$publication", sqldb.Literal(publicationName), "$tables", wantedTables(tables), "$stamp", tableStampQuery)
	row, err := c.repeated(ctx, op, "definitions", parameters.Replace(catalogQuery), c.tables.stamps())
	if err != nil {
		return nil, err
	}
	var found struct {
		catalog
		Stamped []*stampedTable `json:"tables"`
	}
	if err := json.Unmarshal([]byte(row[0]), &found); err != nil {
		return nil, failure(op, err)
	}
	cat := &found.catalog
	if cat.Tables, err = c.tables.update(found.Stamped); err != nil {
		return nil, failure(op, err)
	}
	for i, r := range cat.Tables {
		if r != nil {
			r.Adoptions = adoptionsOf(tables[i], r)
		}
	}
	cat.separateEnums(tables)
	for i, r := range cat.Tables {
		if r == nil {
			continue
		}
		r.Guards = r.guardsOf(tables[i].Key)
		if err := r.readExpressions(ctx, c, tables[i]); err != nil {
			return nil, err
		}
		r.setAside(tables[i])
		r.compareGenerated(tables[i])
		if m := cat.Publication.member(r.OID); m != nil && !cat.Publication.reroutes(r) {
			r.Publisher = cat.Publication.Owner
			r.Listed = m.Entry != 0
			r.PublicationRows = cat.Publication.Rows
			r.Entry = oidText(m.Entry)
			if !r.Listed {
				r.Entry += cat.Publication.BySchema[r.OID]
			}
			r.Published = cat.Publication.Version + "/" + r.Entry
			r.Entry = oidText(cat.Publication.OID) + "/" + r.Entry
		}
	}
	return cat, nil
}

// join spells each of some values, and separates them by commas.
func join[T any](all []T, spell func(T) string) string {
	texts := make([]string, len(all))
	for i, v := range all {
		texts[i] = spell(v)
	}
	return strings.Join(texts, ", ")
}
