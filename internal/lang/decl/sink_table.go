package decl

import (
	"fmt"

	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/sink/sqlsink"
)

// tableTypes notes the types of the fields that one path writes to a table. A column whose paths differ takes any value.
func (s *Sink) tableTypes(fields []schemacodec.Field) {
	const null, untyped = "nil", "any"
	for _, f := range fields {
		t := postgresType(s.SQLTypes[f.Name])
		t.Kind = f.Type.Kind.String()
		switch earlier, seen := s.columnTypes[f.Name]; {
		case !seen, earlier.Kind == null, earlier == t:
			s.columnTypes[f.Name] = t
		case t.Kind != null:
			s.columnTypes[f.Name] = sqlsink.FieldType{Kind: untyped}
		}
	}
}

// Form says how the sink writes its rows. It is complete once CheckFields has seen all paths.
func (s *Sink) Form() sinkport.Form {
	form := sinkport.Form{Types: map[string]sinkport.Type{}, MinimalKey: s.MinimalKey, Zone: s.Zone()}
	form.SQLTypes = s.writesSQLTimes()
	form.HasLocalKey = s.LocalKey() != nil
	if s.hasFiles(filesink.FormParquet) {
		form.Parquet = s.File.typeSettings()
		form.ParquetColumns = s.File.parquetTypeNames()
	}
	if s.File != nil {
		form.Dir = s.File.dir
	}
	if s.Table {
		form.Key = s.RemovalKey()
	}
	for name, field := range s.columnTypes { // order: it is copied to a map
		written := sinkport.Type{Kind: field.Kind, Postgres: field.Postgres}
		if t := s.SQLTypes[name]; t.Kind == sqlfunc.Numeric.Kind && t.Scale != sqlfunc.Varying {
			written.Scaled, written.Scale = true, t.Scale
		}
		form.Types[name] = written
	}
	return form
}

// postgresType spells a type of SQL for CREATE TABLE. The zero Type gives the zero value.
func postgresType(t sqlfunc.Type) sqlsink.FieldType {
	element, brackets := t.Elem(), ""
	if t.Array {
		brackets = "[]"
	}
	switch {
	case t == sqlfunc.Type{}:
		return sqlsink.FieldType{}
	case element.IsEnum() || element.IsOpaque():
		named := sqlsink.FieldType{Named: element.Name()}
		named.Postgres = sqlsink.Quote(named.Named)
		if t.Precision > 0 {
			named.Postgres += fmt.Sprintf("(%d)", t.Precision)
		}
		named.Postgres += brackets
		return named
	case element == sqlfunc.Unknown || element.IsSystem():
		return sqlsink.FieldType{Postgres: "text" + brackets}
	}
	return sqlsink.FieldType{Postgres: t.String()}
}
