package decl

import (
	"path/filepath"
	"slices"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/icebergrow"
	"github.com/tridentd/tridentd/internal/format/parquetrow"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/lang/diag"
)

// icebergOfSQL maps the SQL types that need a more specific type than their vec.Kind gives.
var icebergOfSQL = map[sqltype.Kind]parquetrow.Type{
	sqltype.Int2.Kind:      parquetrow.TypeInt32,
	sqltype.Int4.Kind:      parquetrow.TypeInt32,
	sqltype.Float4.Kind:    parquetrow.TypeFloat32,
	sqltype.Date.Kind:      parquetrow.TypeDate,
	sqltype.Timestamp.Kind: parquetrow.TypeLocalTimestamp,
	sqltype.Time.Kind:      parquetrow.TypeTime,
	sqltype.UUID.Kind:      parquetrow.TypeUUID,
	sqltype.JSON.Kind:      parquetrow.TypeJSONText,
	sqltype.JSONB.Kind:     parquetrow.TypeJSONText,
}

// icebergColumns takes the columns of an Iceberg table from the first path, and compares the other paths with it.
func (s *Sink) icebergColumns(r *diag.Reporter, fields []schemacodec.Field, from string) {
	var columns []parquetrow.Column
	for _, f := range fields {
		if c, ok := s.icebergColumn(r, f); ok {
			columns = append(columns, c)
		}
	}
	switch {
	case len(columns) == 0 || len(columns) < len(s.Fields): // a mistake has been reported
	case s.iceberg.Columns == nil:
		s.iceberg.Columns = columns
		s.checkIcebergLayout(r)
	case !slices.Equal(s.iceberg.Columns, columns):
		other := icebergrow.Layout{Columns: columns, Key: s.iceberg.Key}
		r.Add(s.At, "convert the fields to the same types",
			"sink %s: %s have the columns (%s), and other rows have (%s)", s.Name, from, other.Text(), s.iceberg.Text())
	}
}

func (s *Sink) checkIcebergLayout(r *diag.Reporter) {
	partitioning := s.Settings.Get("partition_by")
	if err := s.iceberg.Check(); err != nil {
		r.Add(s.At, "", "sink %s: %v", s.Name, err)
	} else if _, err := s.iceberg.ParsePartitioning(partitioning.Str()); err != nil {
		r.Add(partitioning.At, "", "%v", err)
	}
}

// icebergColumn returns the column for a field. If ok is false, it has reported why there is none.
func (s *Sink) icebergColumn(r *diag.Reporter, f schemacodec.Field) (c parquetrow.Column, ok bool) {
	t, inSQL := s.SQLTypes[f.Name]
	kind := f.Type.Kind
	if kind == vec.List {
		kind = f.Type.Elem
	}
	if !inSQL && (kind == vec.Any || kind == vec.Null || kind == vec.List) {
		r.Add(s.At, "declare it under types, or convert it with a function such as string(), int() or to_json()",
			"sink %s: a column in Iceberg needs a type, and that of %s is not known", s.Name, f.Name)
		return c, false
	}
	if inSQL {
		kind = t.Elem().Column().Kind
	}
	scalar, hasOwnType := icebergOfSQL[t.Kind]
	if !hasOwnType {
		scalar = columnTypes[kind]
	}
	c = parquetrow.Column{Name: f.Name, Type: scalar}
	if t.Array || !inSQL && f.Type.Kind == vec.List {
		c.Type, c.Elem = parquetrow.TypeList, scalar
	}
	if scalar != parquetrow.TypeDecimal {
		return c, true
	}
	if c.Scale, ok = s.icebergScale(f.Name); !ok {
		r.Add(s.At, "round it, as in round("+f.Name+", 2), cast it to numeric(p, s), or add the option scale",
			"sink %s: a decimal in Iceberg has a fixed number of decimal places, and %s can have any", s.Name, f.Name)
	}
	if t.Scale >= 0 && t.Precision > 0 {
		c.Precision = min(max(t.Precision, c.Scale), parquetrow.Precision)
	}
	return c, ok
}

// icebergScale returns the scale of a decimal column. ok is false if nothing determines it.
func (s *Sink) icebergScale(column string) (scale int, ok bool) {
	t, inSQL := s.SQLTypes[column]
	limit, isLimited := s.ScaleLimits[column]
	switch option := s.Settings.Get("scale"); {
	case inSQL && t.Scale != sqltype.Varying && t.Scale <= parquetrow.MaxScale:
		return max(t.Scale, 0), true
	case isLimited && limit <= parquetrow.Precision/2: // that leaves at least 19 digits before the point
		return limit, true
	case option != nil:
		return int(option.Int), true
	}
	return parquetrow.DefaultScale, !inSQL
}

// icebergValidator is NewValidator for an Iceberg table. It parses a row only if one of its values may not fit.
func (s *Sink) icebergValidator(columns map[string]*vec.Column) catalog.Validator {
	alwaysFit := []parquetrow.Type{
		parquetrow.TypeBool, parquetrow.TypeInt, parquetrow.TypeInt32, parquetrow.TypeFloat, parquetrow.TypeFloat32,
		parquetrow.TypeString, parquetrow.TypeBytes, parquetrow.TypeJSONText,
	}
	toCheck := slices.DeleteFunc(s.iceberg.Fields(), func(f parquetrow.Field) bool {
		return !f.Required && slices.Contains(alwaysFit, f.Type)
	})
	if len(toCheck) == 0 {
		return nil
	}
	values := make([]*vec.Column, len(toCheck))
	for k, f := range toCheck {
		values[k] = columns[f.Name]
	}
	check := parquetrow.Checker(toCheck)
	return func(i int, encoded []byte) error {
		for k := range toCheck {
			if values[k] == nil || !toCheck[k].SurelyFits(values[k], i) {
				return check(encoded)
			}
		}
		return nil
	}
}

// checkEmbeddedCatalog refuses an embedded catalog among the files of a source, which would read the sink's output again.
func (c *connecting) checkEmbeddedCatalog(s *Sink) {
	catalog := s.Settings.Get("catalog")
	if s.iceberg == nil || catalog.Str() == "" || bucket.IsURL(catalog.Text) {
		return
	}
	database := filepath.Join(catalog.Text, "catalog.db")
	for _, source := range c.d.Sources {
		includesIt := func(pattern string) bool { return c.d.patternIncludes(pattern, database) }
		if slices.ContainsFunc(source.Settings.Get("paths").Texts(), includesIt) {
			c.Add(catalog.At, "choose a directory elsewhere, or narrow the paths",
				"sink %s: the catalog is among the paths of %s, which would read the sink's own files", s.Name, source.Name)
		}
	}
}

// checkNotRead reports an Iceberg table that the pipeline both writes and follows, so that each row would return.
func (c *connecting) checkNotRead(s *Sink) {
	for _, source := range c.d.Sources {
		isSame := func(name string) bool { return source.Settings.Get(name).Str() == s.Settings.Get(name).Str() }
		follow := source.Settings.Get("follow")
		if s.iceberg != nil && source.connector == "iceberg" && isSame("catalog") && isSame("table") && (follow == nil || follow.Bool) {
			c.Add(s.At, "write to another table", "sink %s writes the table that %s follows, so its rows would be read again without end",
				s.Name, source.Name)
		}
	}
}

// patternIncludes reports whether a pattern matches a file or one of the directories above it.
func (d *Declaration) patternIncludes(pattern, file string) bool {
	dir, _ := filepath.Abs(d.Dir) // without a working directory, both paths stay relative
	pattern = filepath.Clean(pathIn(dir, pattern))
	for file = pathIn(dir, file); file != filepath.Dir(file); file = filepath.Dir(file) {
		if matches, _ := filepath.Match(pattern, file); matches { // the source reports an invalid pattern
			return true
		}
	}
	return false
}
