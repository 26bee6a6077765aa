package icebergsource

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// A column is known by its ID. A declared name stands for the column that had it at the first start, or else in the
// earliest later schema. So a name keeps its meaning when columns are renamed, also in a replay.

// chooseColumns returns the schema under which to scan a span, and the format of the columns that are read. writtenID is
// the ID of the schema with which its snapshot was written, or nil.
func (t *lakeTable) chooseColumns(m table.Metadata, s span, writtenID *int) (*iceberg.Schema, rowFormat, error) {
	schemas, err := schemasSinceStart(m, s)
	if err != nil {
		return nil, rowFormat{}, err
	}
	nameOf, err := earliestNames(schemas)
	if err != nil {
		return nil, rowFormat{}, err
	}
	needed, err := t.neededColumns(schemas)
	if err != nil {
		return nil, rowFormat{}, err
	}
	maps.Copy(nameOf, needed)

	schema, err := t.withColumns(m, writtenSchema(m, s, writtenID, schemas[0]), needed, schemas)
	if err != nil {
		return nil, rowFormat{}, err
	}
	fields := slices.DeleteFunc(schema.Fields(), func(f iceberg.NestedField) bool {
		return needed[f.ID] == "" && (t.content.Declared != nil || !isSupported(f))
	})
	if len(fields) == 0 { // the library counts rows only with a column
		fields = schema.Fields()[:1]
	}
	format, err := newRowFormat(fields, nameOf)
	if err != nil {
		return nil, format, misconfigured(fmt.Errorf("the table %s: %w", t.cfg.Table, err), "leave the column out of the declaration")
	}
	return schema, format, nil
}

// writtenSchema returns the schema of a span's snapshot. The first snapshot is read under the schema of the first start, if
// that is newer.
func writtenSchema(m table.Metadata, s span, writtenID *int, first *iceberg.Schema) *iceberg.Schema {
	if writtenID == nil || s.IsFullScan && *writtenID < first.ID {
		return first
	}
	for _, schema := range m.Schemas() {
		if schema.ID == *writtenID {
			return schema
		}
	}
	return first
}

// withColumns returns the written schema if it has all needed columns. Otherwise they were added later, or have been
// dropped. It then returns the earliest schema that has them, which gives them their defaults.
func (t *lakeTable) withColumns(
	m table.Metadata, written *iceberg.Schema, needed map[int]string, schemas []*iceberg.Schema,
) (*iceberg.Schema, error) {
	hasAll := func(s *iceberg.Schema) bool { return len(lacking(s, needed)) == 0 }
	if hasAll(written) {
		return written, nil
	}
	if !hasAll(m.CurrentSchema()) {
		return nil, t.dropped(lacking(m.CurrentSchema(), needed))
	}
	if i := slices.IndexFunc(schemas, func(s *iceberg.Schema) bool { return s.ID > written.ID && hasAll(s) }); i >= 0 {
		return schemas[i], nil
	}
	return m.CurrentSchema(), nil
}

func isSupported(f iceberg.NestedField) bool {
	_, err := newRowFormat([]iceberg.NestedField{f}, nil)
	return err == nil
}

// schemasSinceStart returns the schema of the first start, and then the later ones in order.
func schemasSinceStart(m table.Metadata, s span) ([]*iceberg.Schema, error) {
	first := new(iceberg.Schema)
	if err := json.Unmarshal([]byte(s.FirstSchema), first); err != nil {
		return nil, fmt.Errorf("the schema in the source's position: %w", err)
	}
	later := slices.DeleteFunc(slices.Clone(m.Schemas()), func(s *iceberg.Schema) bool { return s.ID <= first.ID })
	slices.SortFunc(later, func(a, b *iceberg.Schema) int { return a.ID - b.ID })
	return slices.Insert(later, 0, first), nil
}

// earliestNames returns the name that each field has in the first schema that contains it, by its ID.
func earliestNames(schemas []*iceberg.Schema) (map[int]string, error) {
	nameOf := map[int]string{}
	for _, schema := range slices.Backward(schemas) {
		fields, err := iceberg.IndexByID(schema)
		if err != nil {
			return nil, err
		}
		for id, f := range fields { // order: a map is made
			nameOf[id] = f.Name
		}
	}
	return nameOf, nil
}

// neededColumns returns the name of each column that the pipeline declares or uses, in the table's spelling, by its ID.
func (t *lakeTable) neededColumns(schemas []*iceberg.Schema) (map[int]string, error) {
	var all []iceberg.NestedField
	for _, schema := range schemas {
		all = append(all, schema.Fields()...)
	}
	declared := slices.Concat(t.content.Declared, t.content.Columns)
	needed := map[int]string{}
	for i, name := range slices.Concat(declared, t.content.Used) {
		f, exists := findField(all, name)
		switch other := needed[f.ID]; {
		case i >= len(declared) && (!exists || other != ""): // a step may create a field of that name
		case !exists:
			return nil, t.unknown(name, schemas[len(schemas)-1])
		case other != "" && other != f.Name:
			return nil, misconfigured(fmt.Errorf("%s and %s are the same column of the table %s", other, f.Name, t.cfg.Table),
				"declare only one of its names")
		default:
			needed[f.ID] = f.Name
		}
	}
	return needed, nil
}

// findField returns the first field that a declared name stands for, or that has it among its members.
func findField(all []iceberg.NestedField, name string) (iceberg.NestedField, bool) {
	outer, _, _ := strings.Cut(name, ".")
	for _, matches := range []func(iceberg.NestedField) bool{
		func(f iceberg.NestedField) bool { return f.Name == name },
		func(f iceberg.NestedField) bool { return names.SameButCase(f.Name, name) },
		func(f iceberg.NestedField) bool { return names.SameButCase(f.Name, outer) },
	} {
		if i := slices.IndexFunc(all, matches); i >= 0 {
			return all[i], true
		}
	}
	return iceberg.NestedField{}, false
}

// lacking returns the sorted names of the declared columns that a schema does not have.
func lacking(schema *iceberg.Schema, declared map[int]string) (missing []string) {
	for id, name := range declared { // order: sorted below
		if _, exists := schema.FindFieldByID(id); !exists {
			missing = append(missing, name)
		}
	}
	slices.Sort(missing)
	return missing
}

func (t *lakeTable) unknown(name string, latest *iceberg.Schema) error {
	var existing []string
	for _, f := range latest.Fields() {
		existing = append(existing, f.Name)
	}
	remedy := "remove it from the declaration, or add it to the table"
	if near, ok := names.Nearest(name, existing); ok {
		remedy = "did you mean " + near + "? If not, " + remedy
	}
	return misconfigured(fmt.Errorf("the table %s has no column %s", t.cfg.Table, name), remedy)
}

func (t *lakeTable) dropped(columns []string) error {
	cause := fmt.Errorf("the table %s has lost the column %s, so its values would be null", t.cfg.Table, strings.Join(columns, ", "))
	return phrase.NewError(batch.Permanent, batch.CodeConfiguration, operation, cause,
		phrase.Of("remove it from the declaration; if a new column has taken its name, %s", cmdline.StartOver))
}

// withSchema is the metadata of a table with another current schema.
type withSchema struct {
	table.Metadata
	schema *iceberg.Schema
}

func (m withSchema) CurrentSchema() *iceberg.Schema { return m.schema }
