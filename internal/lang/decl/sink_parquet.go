package decl

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/sink/filesink"
)

// parquetTypes decides the types of the columns in a sink's Parquet files.
type parquetTypes struct {
	unit, sqlTypes, scale *setting.Node // the settings, or nil
	isKept                bool          // see plan.KeptTypes
}

// readParquetTypes reads the settings of a file sink that writes a format.
func (b *reader) readParquetTypes(n *setting.Node, form filesink.Form) parquetTypes {
	p := parquetTypes{unit: n.Get("time_unit"), sqlTypes: n.Get("sql_types"), scale: n.Get("scale")}
	needsParquet := func(s *setting.Node, name string) {
		if s != nil && form != filesink.FormParquet {
			b.Advise(s.KeyAt, phrase.Encode("parquet"), "%s applies only to Parquet", name)
		}
	}
	needsParquet(p.unit, "time_unit")
	if p.setsSQLTypes(true) {
		needsParquet(p.sqlTypes, "sql_types")
		if p.unit.Str() == "ns" {
			b.Add(p.unit.At, "remove time_unit", "with sql_types, timestamps are written in microseconds")
		}
	}
	needsParquet(p.scale, "scale")
	if form == filesink.FormParquet && p.decimalScale() > filesink.MaxScale {
		b.Add(p.scale.At, "", "scale is above %d", filesink.MaxScale)
	}
	return p
}

// setsSQLTypes reports whether the user has set the option sql_types to a value.
func (p *parquetTypes) setsSQLTypes(to bool) bool { return p.sqlTypes != nil && p.sqlTypes.Bool == to }

// setsMicros reports whether the user has set an option that asks for microseconds.
func (p *parquetTypes) setsMicros() bool { return p.unit.Str() == "us" || p.setsSQLTypes(true) }

// writesMicros reports whether timestamps are in microseconds, by an option or by default.
func (p *parquetTypes) writesMicros() bool { return p.setsMicros() || p.unit == nil && !p.isKept }

func (p *parquetTypes) decimalScale() int {
	if p.scale == nil {
		return filesink.DefaultScale
	}
	return int(p.scale.Int)
}

// isParquetInSQL reports whether the sink writes Parquet, and its columns have SQL types.
func (s *Sink) isParquetInSQL() bool { return s.hasFiles(filesink.FormParquet) && s.SQLTypes != nil }

// writesSQLTimes reports whether dates and timestamps have their SQL types in Parquet. That is the effective value of the
// option sql_types.
func (s *Sink) writesSQLTimes() bool {
	if !s.isParquetInSQL() {
		return false
	}
	p := &s.File.parquet
	if p.sqlTypes != nil {
		return p.sqlTypes.Bool
	}
	return !p.isKept
}

// writesAllSQLTypes reports whether numbers and bytea have their SQL types in Parquet, as well as dates and timestamps.
func (s *Sink) writesAllSQLTypes() bool { return s.writesSQLTimes() && !s.File.parquet.isKept }

// usesDefaultTypes reports whether a default decides some of the types in Parquet. Only then does plan.KeptTypes matter.
func (s *Sink) usesDefaultTypes() bool {
	if !s.hasFiles(filesink.FormParquet) {
		return false
	}
	p := &s.File.parquet
	return p.unit == nil || s.isParquetInSQL() && !p.setsSQLTypes(false)
}

var columnTypes = map[vec.Kind]filesink.Type{
	vec.Null: filesink.TypeString, vec.Bool: filesink.TypeBool, vec.Int: filesink.TypeInt,
	vec.Float: filesink.TypeFloat, vec.Decimal: filesink.TypeDecimal,
	vec.String: filesink.TypeString, vec.Bytes: filesink.TypeBytes, vec.Time: filesink.TypeTimestamp,
	vec.Any: filesink.TypeJSON, vec.List: filesink.TypeList,
}

// parquetColumn returns the column for a field.
func (s *Sink) parquetColumn(f schemacodec.Field) filesink.Column {
	p := &s.File.parquet
	c := filesink.Column{Name: f.Name, Scale: p.decimalScale(), Type: columnTypes[f.Type.Kind]}
	scalar := &c.Type
	if f.Type.Kind == vec.List {
		c.Elem = columnTypes[f.Type.Elem]
		scalar = &c.Elem
	}
	t := s.SQLTypes[f.Name]
	if declared, ok := s.parquetType(t); ok {
		*scalar = declared
	}
	hasScale := t.Kind == sqlfunc.Numeric.Kind && 0 <= t.Scale && t.Scale <= filesink.MaxScale
	if hasScale && s.writesAllSQLTypes() && p.scale == nil {
		c.Scale = t.Scale
		if t.Scale <= t.Precision && t.Precision < filesink.Precision {
			c.Precision = t.Precision
		}
	}
	if p.writesMicros() {
		return c.InMicroseconds()
	}
	return c
}

// parquetType returns the type in Parquet of a SQL type or of its elements, if the kind of the values does not imply it.
func (s *Sink) parquetType(t sqlfunc.Type) (_ filesink.Type, ok bool) {
	switch {
	case s.WritesDocumentText(t):
		return filesink.TypeJSONText, true
	case !s.writesSQLTimes():
	case t.Kind == sqlfunc.Date.Kind:
		return filesink.TypeDate, true
	case t.Kind == sqlfunc.Timestamp.Kind:
		return filesink.TypeLocalTimestamp, true
	case !s.writesAllSQLTypes():
	case t.Kind == sqlfunc.Int2.Kind:
		return filesink.TypeInt16, true
	case t.Kind == sqlfunc.Int4.Kind:
		return filesink.TypeInt32, true
	case t.Kind == sqlfunc.Float4.Kind:
		return filesink.TypeFloat32, true
	}
	return 0, false
}

// typeSettings returns sinkport.Form.Parquet.
func (d *Files) typeSettings() map[string]string {
	settings := map[string]string{}
	for _, c := range d.format.Columns {
		has := func(t filesink.Type) bool { return c.Type == t || c.Type == filesink.TypeList && c.Elem == t }
		switch {
		case has(filesink.TypeTimestamp):
			settings["time_unit"] = "ns"
		case has(filesink.TypeTimestampMicros):
			settings["time_unit"] = "us"
		case has(filesink.TypeDecimal):
			settings["scale"] = strconv.Itoa(d.parquet.decimalScale())
		}
	}
	return settings
}

// parquetTypeNames returns sinkport.Form.ParquetColumns.
func (d *Files) parquetTypeNames() map[string]string {
	all := map[string]string{}
	for _, c := range d.format.Columns {
		all[c.Name] = parquetTypeName(c)
	}
	return all
}

func parquetTypeName(c filesink.Column) string {
	switch c.Type {
	case filesink.TypeList:
		c.Type = c.Elem
		return "list of " + parquetTypeName(c)
	case filesink.TypeDecimal:
		return fmt.Sprintf("decimal(%d,%d)", cmp.Or(c.Precision, filesink.Precision), c.Scale)
	case filesink.TypeInt:
		return "int64"
	case filesink.TypeFloat:
		return "float64"
	default:
		return c.Type.String()
	}
}
