package decl

import (
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/csvscan"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// This file has the settings that say which cells of CSV are null.

func csvNullFields() []*setting.Field {
	return []*setting.Field{
		{
			Name: "null_values", Kind: setting.List, Item: &setting.Field{Kind: setting.String},
			Default: "none", Example: `null_values: ["NA", ""]`, Doc: "Strings read as null in any column.",
		},
		{
			Name: "nulls", Kind: setting.Enum, Enum: []string{string(catalog.NullsUnquoted), string(catalog.NullsListed)},
			Default: "[by the source](formats.md#nulls-in-csv)",
			Doc: "`unquoted` reads CSV as PostgreSQL's `COPY` writes it: an empty cell is null, and `\"\"` is empty. " +
				"With `null_values`, those are null instead, unless they are in quotes. " +
				"With `listed`, a text is null only if `null_values` has it, and quotes make no difference.",
		},
	}
}

// readNulls reads those settings from the options of the format, which may be nil.
func (d *Decode) readNulls(options *setting.Node) {
	d.nulls = options.Get("null_values").Texts()
	d.NullRule = catalog.NullRule(options.Get("nulls").Str())
	if d.NullRule == catalog.NullsUnstated && len(d.nulls) > 0 {
		d.NullRule = catalog.NullsListed
	}
}

// UseNullsOfSQL gives the default of SQL to a table in CSV that says nothing about nulls. allowsNullRows says that all its
// columns can be null at once.
func (d *Decode) UseNullsOfSQL(allowsNullRows bool) {
	if d.Kind == "csv" && d.NullRule == catalog.NullsUnstated {
		d.NullRule = catalog.NullsByColumn
		d.hasNullRows = allowsNullRows
	}
}

// inCSVTopic reports whether the records are CSV without a header line. Their default is catalog.NullsUnquoted.
func (d *Decode) inCSVTopic() bool { return d.dialect.Origin != csvscan.File }
