package pgsource

import (
	"context"
	_ "embed"
	"encoding/json"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/client/receiver"
)

//go:embed schema.sql
var schemaQuery string

// Schema describes a database, for writing a pipeline that reads it.
type Schema struct {
	Database string `json:"database"`
	// Types has the enums, domains and composite types. Each follows those that it uses.
	Types  []SchemaType   `json:"types"`
	Tables []*SchemaTable `json:"-"`
	Definitions

	SessionSettings `json:"-"`
	Case            CaseRules `json:"-"`
	// Collation is the supported one that is nearest to the database's. OrderDiffers says that it is not the same.
	Collation    string `json:"-"`
	OrderDiffers bool   `json:"-"`
	// MayPublish says that the user may create a publication of tables that it owns.
	MayPublish bool `json:"-"`
	// Faults lists what must be changed on the server before any table can be read.
	Faults []error `json:"-"`
}

// SchemaType is an enum, a domain or a composite type.
type SchemaType struct {
	relname.Name
	OID    uint32   `json:"oid"`
	Labels []string `json:"labels"`
	// Needs has the OIDs of the types in it. InColumn says that a column of some table needs it.
	Needs       []uint32 `json:"needs"`
	InColumn    bool     `json:"in_column"`
	IsComposite bool     `json:"is_composite"`
	Fields      []string `json:"fields"` // of a composite type, as SQL
	// Base is set only for a domain. The fields after it are the constraints of a domain.
	Base    *TypeName `json:"base"`
	NotNull bool      `json:"not_null"`
	Checks  []string  `json:"checks"` // as SQL
}

// TypeName names a type in SQL. One that is not built in has its schema.
type TypeName struct {
	Full       string `json:"full"`
	Plain      string `json:"plain"`      // without modifiers
	Dimensions int    `json:"dimensions"` // as an array was declared
}

// SchemaTable is a table that is not a partition.
type SchemaTable struct {
	relname.Name
	Columns []SchemaColumn `json:"columns"`
	// HasPolicies says that row-level security is enabled. Exempt then has the roles that it does not apply to.
	HasPolicies bool     `json:"has_policies"`
	Exempt      []uint32 `json:"exempt"`
	// Unique has the columns of each unique index that covers all rows and has no expression.
	Unique [][]string `json:"unique"`
	// Indexes has the columns of each index that serves equalities or ranges.
	Indexes [][]IndexColumn `json:"indexes"`
	// Rows is the server's estimate. It is not positive if there is none.
	Rows int64 `json:"rows"`

	// Key is the key to declare. It is empty if there is none.
	Key []string `json:"-"`
	// Faults lists what keeps the table from being published or read.
	Faults []error `json:"-"`
	// Warnings says how publishing the table can harm the application later, with the remedy.
	Warnings []string `json:"-"`
	// Member is the table as CREATE PUBLICATION must name it.
	Member    string `json:"-"`
	Owned     bool   `json:"-"`
	Published bool   `json:"-"` // Database.Publication has it
	Inherited bool   `json:"-"` // it has children that are not partitions

	id objectID
}

// IndexColumn is a column of an index.
type IndexColumn struct {
	Name       string `json:"name"` // empty for an expression
	Descending bool   `json:"descending"`
	NullsFirst bool   `json:"nulls_first"`
}

// SchemaColumn is a column of a table.
type SchemaColumn struct {
	Name    string   `json:"name"`
	Type    TypeName `json:"type"`
	Needs   []uint32 `json:"needs"` // the OIDs of the Schema.Types in its type
	NotNull bool     `json:"not_null"`
	IsEnum  bool     `json:"is_enum"`
	// Distinct is the server's estimate of the number of values. It is not positive if there is none.
	Distinct int64 `json:"distinct"`
	// Generated is the expression of a generated column, and GeneratedNeeds what that refers to.
	Generated      string `json:"generated"`
	GeneratedNeeds Needs  `json:"-"`
	// Collation is the supported one that is nearest to the column's. It is empty for the database's.
	Collation string `json:"-"`
	// Nondeterministic says that different texts can be equal under the column's collation.
	Nondeterministic bool `json:"-"`
}

// Selection says which parts of a database ReadSchema describes.
type Selection struct {
	// View is called for each view. If it is nil, none is selected.
	View func(relname.Name) bool
	// Table is called for each table. needed says that a selected view needs it.
	Table func(name relname.Name, needed bool) bool
}

// ReadSchema describes the database with some of its tables and views. It changes nothing.
func (d Database) ReadSchema(ctx context.Context, wanted Selection) (*Schema, error) {
	return d.readSchema(ctx, wanted, nil)
}

// readSchema opens a connection of its own. The server prints names and checks privileges from a session's caches, and
// those of an older session can be a moment behind the scope's inventory.
func (d Database) readSchema(ctx context.Context, wanted Selection, within *scope) (*Schema, error) {
	c, err := d.connect(ctx, forQueries)
	if err != nil {
		return nil, err
	}
	defer c.close()
	var printed *printedViews
	if within != nil {
		printed = &within.printed
	}
	s, err := readTables(ctx, c, within)
	if err != nil {
		return nil, err
	}
	needed, err := s.readDefinitions(ctx, c, wanted.View, within)
	if err != nil {
		return nil, err
	}
	if err := s.readQueries(ctx, c, printed); err != nil {
		return nil, err
	}
	if err := s.readRoles(ctx, c, needed); err != nil {
		return nil, err
	}
	s.Tables = slices.DeleteFunc(s.Tables, func(t *SchemaTable) bool { return !wanted.Table(t.Name, needed[t.Name]) })
	if s.SessionSettings, err = d.readSessionSettings(ctx); err != nil {
		return nil, err
	}
	if s.Case, err = readCaseRules(ctx, c, defaultCollation); err != nil {
		return nil, err
	}
	if s.MayPublish, err = mayCreatePublication(ctx, c); err != nil {
		return nil, err
	}
	for _, err := range []error{checkServer(ctx, c), checkMayReplicate(ctx, c)} {
		if err != nil && batch.KindOf(err) == batch.Transient {
			return nil, err
		}
		s.addFault(err)
	}
	if len(s.Tables) == 0 {
		return s, s.describeCollations(ctx, c, nil, new(catalog))
	}
	changed := within.recall(s.Tables)
	if err := s.examineTables(ctx, c, changed, d.Publication); err != nil {
		return nil, err
	}
	within.remember(changed)
	return s, nil
}

// readTables returns a schema that has only its name, its types and its tables.
func readTables(ctx context.Context, c *conn, within *scope) (*Schema, error) {
	const op = "read the schema"
	row, err := c.whenUnlocked(ctx, op, within.limit(schemaQuery), 1)
	if err != nil {
		return nil, err
	}
	var found struct {
		Schema
		Listed []listedObject `json:"tables"`
	}
	if err := json.Unmarshal([]byte(row[0]), &found); err != nil {
		return nil, failure(op, err)
	}
	if found.Tables, err = decodeListed[SchemaTable](within, relationClass, found.Listed); err != nil {
		return nil, failure(op, err)
	}
	for i, t := range found.Tables {
		t.id = relationClass.id(found.Listed[i].OID)
	}
	return &found.Schema, nil
}

func (s *Schema) addFault(err error) {
	if err != nil {
		s.Faults = append(s.Faults, err)
	}
}

// examineTables finds the keys of some tables, and makes the checks that a first session would make.
func (s *Schema) examineTables(ctx context.Context, c *conn, tables []*SchemaTable, publication string) error {
	declared := make([]receiver.Table, len(tables))
	for i, t := range tables {
		name, err := Qualified(t.SQL())
		if err != nil {
			return err
		}
		declared[i] = receiver.Table{Source: t.String(), Name: name}
		for _, column := range t.Columns {
			if column.Generated == "" {
				declared[i].Columns = append(declared[i].Columns, column.Name)
			}
		}
	}
	cat, err := readCatalog(ctx, c, publication, declared)
	if err != nil {
		return err
	}
	if err := s.describeCollations(ctx, c, tables, cat); err != nil {
		return err
	}
	s.addFault(checkSynchronous(cat.Synchronous, c.application))
	for i, t := range tables {
		if r := cat.Tables[i]; r != nil { // or else it has just been dropped
			t.Key = r.key()
			t.Member = r.only()
			t.Owned = r.Owned
			t.Inherited = r.Inherited
			t.Published = cat.Publication.member(r.OID) != nil
		}
		for _, w := range partitionWarnings(cat.Tables[i]) {
			t.Warnings = append(t.Warnings, w.text+"; "+w.remedy.String())
		}
		declared[i].Key = t.Key
		t.Faults = checkTable(declared[i], cat.Tables[i], nil, c.version, true).faults
	}
	return nil
}

// key returns the key to declare: the replica identity if that is an index, or else a primary key that is not deferrable.
func (r *relation) key() []string {
	for _, leaf := range r.leaves() {
		if identity, _ := identityOf(leaf); identity != nil {
			return identity
		}
	}
	for _, x := range r.Parts[0].Unique {
		if x.Primary && x.Immediate {
			return x.Columns
		}
	}
	return nil
}
