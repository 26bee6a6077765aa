package icebergsource

import (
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

// A column is known by its ID. A declared name stands for the column that had it in the schema of the first start, or
// else in the earliest later schema. Schemas are only ever added, so a name keeps its meaning, also in a replay.

// bind chooses the columns for a snapshot that was written with the schema of some ID. namesID is span.Names. It returns
// the schema under which to scan, and the format of those columns.
func (t *lakeTable) bind(m table.Metadata, namesID, writtenID int) (*iceberg.Schema, rowFormat, error) {
	naming := schemasFrom(m, namesID)
	nameOf := map[int]string{}
	for _, schema := range slices.Backward(naming) {
		fields, err := iceberg.IndexByID(schema)
		if err != nil {
			return nil, rowFormat{}, err
		}
		for id, f := range fields { // order: a map is made
			nameOf[id] = f.Name
		}
	}
	declared, err := t.declaredIDs(naming)
	if err != nil {
		return nil, rowFormat{}, err
	}
	maps.Copy(nameOf, declared)

	// The earliest schema with all declared columns gives defaults to those that were added after the snapshot.
	candidates := schemasFrom(m, max(writtenID, namesID))
	chosen := slices.IndexFunc(candidates, func(s *iceberg.Schema) bool { return len(lacking(s, declared)) == 0 })
	if chosen < 0 {
		return nil, rowFormat{}, t.dropped(lacking(candidates[len(candidates)-1], declared))
	}
	fields := slices.DeleteFunc(candidates[chosen].Fields(), func(f iceberg.NestedField) bool {
		return t.declared != nil && declared[f.ID] == ""
	})
	if len(fields) == 0 { // the library counts rows only with a column
		fields = candidates[chosen].Fields()[:1]
	}
	format, err := newRowFormat(fields, nameOf)
	if err != nil {
		return nil, format, misconfigured(fmt.Errorf("the table %s: %w", t.cfg.Table, err), "leave the column out of the declaration")
	}
	return candidates[chosen], format, nil
}

// schemasFrom returns the schemas from an ID on, in order. It returns at least the current one.
func schemasFrom(m table.Metadata, id int) []*iceberg.Schema {
	all := slices.DeleteFunc(slices.Clone(m.Schemas()), func(s *iceberg.Schema) bool { return s.ID < id })
	slices.SortFunc(all, func(a, b *iceberg.Schema) int { return a.ID - b.ID })
	if len(all) == 0 {
		return []*iceberg.Schema{m.CurrentSchema()}
	}
	return all
}

// declaredIDs returns the name of each declared column in the table's spelling, by its ID.
func (t *lakeTable) declaredIDs(naming []*iceberg.Schema) (map[int]string, error) {
	var all []iceberg.NestedField
	for _, schema := range naming {
		all = append(all, schema.Fields()...)
	}
	declared := map[int]string{}
	for _, name := range t.declared {
		f, exists := findField(all, name)
		if !exists {
			return nil, t.unknown(name, naming[len(naming)-1])
		}
		if other := declared[f.ID]; other != "" && other != f.Name {
			return nil, misconfigured(fmt.Errorf("%s and %s are the same column of the table %s", other, f.Name, t.cfg.Table),
				"declare only one of its names")
		}
		declared[f.ID] = f.Name
	}
	return declared, nil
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
