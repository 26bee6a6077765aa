package lake

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/apache/iceberg-go"
	"github.com/apache/iceberg-go/catalog"
	"github.com/apache/iceberg-go/table"
	"github.com/parquet-go/parquet-go"

	"github.com/tridentd/tridentd/internal/format/icebergrow"
	"github.com/tridentd/tridentd/internal/format/parquetrow"
)

var scalarTypes = map[parquetrow.Type]iceberg.Type{
	parquetrow.TypeBool:            iceberg.BooleanType{},
	parquetrow.TypeInt32:           iceberg.Int32Type{},
	parquetrow.TypeInt:             iceberg.Int64Type{},
	parquetrow.TypeFloat32:         iceberg.Float32Type{},
	parquetrow.TypeFloat:           iceberg.Float64Type{},
	parquetrow.TypeString:          iceberg.StringType{},
	parquetrow.TypeBytes:           iceberg.BinaryType{},
	parquetrow.TypeDate:            iceberg.DateType{},
	parquetrow.TypeTimestampMicros: iceberg.TimestampTzType{},
	parquetrow.TypeLocalTimestamp:  iceberg.TimestampType{},
	parquetrow.TypeTime:            iceberg.TimeType{},
	parquetrow.TypeUUID:            iceberg.UUIDType{},
}

func isJSON(t parquetrow.Type) bool { return t == parquetrow.TypeJSON || t == parquetrow.TypeJSONText }

// scalarType returns the type of a field, or that of its elements.
func scalarType(f *parquetrow.Field) iceberg.Type {
	switch t := f.Scalar(); {
	case t == parquetrow.TypeDecimal:
		return iceberg.DecimalTypeOf(f.Precision, f.Scale)
	case isJSON(t):
		return iceberg.StringType{}
	default:
		return scalarTypes[t]
	}
}

func typeOf(f *parquetrow.Field) iceberg.Type {
	if f.Type == parquetrow.TypeList {
		return &iceberg.ListType{ElementID: f.ElemID, Element: scalarType(f), ElementRequired: f.ElemRequired}
	}
	return scalarType(f)
}

// fieldOf returns the field for a table's column, if its type is one that can be written.
func fieldOf(column iceberg.NestedField) (f parquetrow.Field, ok bool) {
	f = parquetrow.Field{ID: column.ID, Required: column.Required}
	f.Name = column.Name
	t, scalar := column.Type, &f.Type
	if list, isList := t.(*iceberg.ListType); isList {
		f.Type = parquetrow.TypeList
		f.ElemID = list.ElementID
		f.ElemRequired = list.ElementRequired
		t, scalar = list.Element, &f.Elem
	}
	if d, isDecimal := t.(iceberg.DecimalType); isDecimal {
		*scalar = parquetrow.TypeDecimal
		f.Precision, f.Scale = d.Precision(), d.Scale()
		return f, true
	}
	for ours, theirs := range scalarTypes { // order: at most one matches
		if theirs.Equals(t) {
			*scalar = ours
			return f, true
		}
	}
	return f, false
}

// holds reports whether every value of one field's scalars is also one of another's.
func holds(wide, narrow *parquetrow.Field) bool {
	switch w, n := wide.Scalar(), narrow.Scalar(); {
	case w == parquetrow.TypeDecimal && n == w:
		return wide.Scale >= narrow.Scale && wide.Precision-wide.Scale >= narrow.Precision-narrow.Scale
	case w == parquetrow.TypeInt && n == parquetrow.TypeInt32, w == parquetrow.TypeFloat && n == parquetrow.TypeFloat32:
		return true
	}
	return scalarType(wide).Equals(scalarType(narrow))
}

// canWiden reports whether Iceberg can give a column the type of a field without rewriting it.
func canWiden(column, to *parquetrow.Field) bool {
	return holds(to, column) && (column.Scalar() != parquetrow.TypeDecimal || column.Scale == to.Scale)
}

// Binding relates the columns of a layout to those of a table.
type Binding struct {
	// Fields have the names of the layout, and the types and IDs of the table. Key has those that identify a row.
	Fields, Key []parquetrow.Field

	// stored has the fields of a data file, with the table's names: first Fields, and then one for each of defaults.
	stored   []parquetrow.Field
	defaults parquet.Row
	edits    []func(*table.UpdateSchema)
}

// NeedsAlter reports whether the table must be changed by Alter first.
func (b *Binding) NeedsAlter() bool { return len(b.edits) > 0 }

// Bind checks that the table can hold the rows of its Layout. If mayAlter is set, columns may be missing or too narrow.
func (t *Table) Bind(mayAlter bool) (*Binding, error) {
	b := new(Binding)
	for _, want := range t.Layout.Fields() {
		if err := t.bindColumn(b, want, mayAlter); err != nil {
			return nil, err
		}
	}
	for _, column := range t.current.Schema().Fields() {
		if slices.ContainsFunc(b.Fields, func(f parquetrow.Field) bool { return f.ID == column.ID }) {
			continue
		}
		if err := t.bindDefault(b, column); err != nil {
			return nil, err
		}
	}
	b.Key = t.Layout.KeyFields(b.Fields)
	_, err := t.newPartitioner(b.stored)
	return b, err
}

func (t *Table) bindColumn(b *Binding, want parquetrow.Field, mayAlter bool) error {
	id := t.columnID(want.Name)
	if id == 0 {
		if !mayAlter {
			return t.Refusal("add the column, or set create_table", "has no column %s of type %s", want.Name, typeOf(&want))
		}
		b.edits = append(b.edits, func(u *table.UpdateSchema) { u.AddColumn([]string{want.Name}, typeOf(&want), "", false, nil) })
		return nil
	}
	column, exists := t.current.Schema().FindFieldByID(id)
	if !exists {
		return t.Refusal("to write to a new column of that name, remove its entry from the table's property "+t.ColumnsProperty+
			"; earlier rows then have nulls in it, until a reset fills a sink that upserts",
			"has lost the column %s, which the sink writes", want.Name)
	}
	if at := slices.IndexFunc(b.Fields, func(f parquetrow.Field) bool { return f.ID == id }); at >= 0 {
		return t.Refusal("give that column another name in the table",
			"has only the column %s for both %s and %s", column.Name, b.Fields[at].Name, want.Name)
	}
	have, isKnown := fieldOf(column)
	isAlike := isKnown && (have.Type == parquetrow.TypeList) == (want.Type == parquetrow.TypeList)
	const mismatch = "has the column %s of type %s, which cannot hold every %s"
	switch {
	case isAlike && holds(&have, &want):
	case !isAlike || !canWiden(&have, &want):
		return t.Refusal("cast the values to the column's type; if rows already wait for the table, rename that column in it, and "+
			"remove any entry for it from the table's property "+t.ColumnsProperty+", so that the values go to a new column",
			mismatch, column.Name, column.Type, typeOf(&want))
	case !mayAlter:
		return t.Refusal("widen the column, set create_table, or cast the values", mismatch, column.Name, column.Type, typeOf(&want))
	default:
		path := []string{column.Name}
		if want.Type == parquetrow.TypeList {
			path = append(path, "element")
		}
		wider := table.ColumnUpdate{FieldType: iceberg.Optional[iceberg.Type]{Valid: true, Val: scalarType(&want)}}
		b.edits = append(b.edits, func(u *table.UpdateSchema) { u.UpdateColumn(path, wider) })
	}
	have.Name = want.Name
	if isJSON(want.Scalar()) {
		have.Column = want.Column
	}
	b.Fields = append(b.Fields, have)
	have.Name = column.Name
	b.stored = append(b.stored, have)
	return nil
}

// Alter adds and widens the columns that a binding needs.
func (t *Table) Alter(ctx context.Context, b *Binding) error {
	update := t.current.NewTransaction().UpdateSchema(true, false)
	for _, edit := range b.edits {
		edit(update)
	}
	updates, conditions, err := update.BuildUpdates()
	if err != nil {
		return t.Refusal("change the table's columns with another tool", "cannot get the sink's columns: %w", err)
	}
	conditions = append(conditions,
		table.AssertTableUUID(t.Metadata().TableUUID()), table.AssertLastAssignedFieldID(t.Metadata().LastColumnID()))
	return t.commit(ctx, conditions, updates)
}

// retentionFor returns how long a table keeps its snapshots if it gets a commit at each interval. Each commit rewrites
// the list of all snapshots, so their number must stay small. The minimum leaves time for running queries.
func retentionFor(interval time.Duration) time.Duration {
	const commits, shortest, longest = 1440, 10 * time.Minute, 5 * 24 * time.Hour
	return max(commits*min(interval, longest/commits), shortest)
}

// Create creates the table, which will get a commit at each interval.
func (t *Table) Create(ctx context.Context, terms []icebergrow.Partitioning, version int, interval time.Duration) error {
	schema := schemaOf(t.Layout)
	spec, err := specOf(schema, terms)
	if err != nil {
		return t.Refusal("change partition_by", "cannot be partitioned in that way: %w", err)
	}
	properties := iceberg.Properties{
		table.PropertyFormatVersion:               strconv.Itoa(version),
		table.MetadataDeleteAfterCommitEnabledKey: "true",
		table.MaxSnapshotAgeMsKey:                 strconv.FormatInt(retentionFor(interval).Milliseconds(), 10),
		expireProperty:                            "true",
	}
	created, err := t.Catalog.CreateTable(ctx, t.Name, schema, catalog.WithPartitionSpec(&spec), catalog.WithProperties(properties))
	if err != nil {
		return err
	}
	return t.adopt(ctx, created)
}

func schemaOf(layout *icebergrow.Layout) *iceberg.Schema {
	fields := layout.Fields()
	var columns []iceberg.NestedField
	for _, f := range fields {
		columns = append(columns, iceberg.NestedField{ID: f.ID, Name: f.Name, Type: typeOf(&f), Required: f.Required})
	}
	var identifiers []int
	for _, f := range layout.KeyFields(fields) {
		if !f.Required { // Iceberg's identifiers cannot be null
			return iceberg.NewSchema(0, columns...)
		}
		identifiers = append(identifiers, f.ID)
	}
	return iceberg.NewSchemaWithIdentifiers(0, identifiers, columns...)
}
