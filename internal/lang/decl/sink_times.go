package decl

import (
	"time"

	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
)

// This file decides where a sink in SQL needs the pipeline's time zone: between a timestamptz and a date or a timestamp.

// Zone returns sinkport.Form.Zone.
func (s *Sink) Zone() string {
	for column, t := range s.SQLTypes { // order: any of them gives the same result
		_, crosses := s.Encode.timeOfSchema(column, t)
		switch toTable := s.Connector == "postgres"; {
		case s.Locale.Zone != "" && (crosses || toTable && (isInstant(t) || isWallTime(t))):
			return s.Locale.Zone
		case toTable && t.Kind == sqlfunc.Date.Kind: // the server would read it in its own zone
			return time.UTC.String()
		}
	}
	return ""
}

func isInstant(t sqlfunc.Type) bool { return t.Kind == sqlfunc.Timestamptz.Kind }

func isWallTime(t sqlfunc.Type) bool {
	return t.Kind == sqlfunc.Timestamp.Kind || t.Kind == sqlfunc.Date.Kind
}

// timeOfSchema returns the type that a column has in the sink's schema, if the cast to it depends on the zone.
func (d *Encode) timeOfSchema(column string, t sqlfunc.Type) (to sqlfunc.Type, crosses bool) {
	switch class := d.classOf(column); {
	case class == schemacodec.WallTimeField && isInstant(t):
		to = sqlfunc.Timestamp
	case class == schemacodec.TimeField && isWallTime(t):
		to = sqlfunc.Timestamptz
	default:
		return t, false
	}
	to.Array = t.Array
	return to, true
}

// inZone casts a column's output to the time type that the sink's schema has for it, using the pipeline's time zone. It
// returns nil if no such cast is needed.
func (s *Sink) inZone(column string, output *scalar.Expr) *scalar.Expr {
	t := s.SQLTypes[column]
	to, crosses := s.Encode.timeOfSchema(column, t)
	if !crosses || s.Locale.Zone == "" {
		return nil
	}
	if t.Kind == sqlfunc.Date.Kind {
		output = sqlfunc.FromOutput(output, t)
	}
	cast, err := s.Locale.Cast(sqlfunc.Value{X: output, Type: t}, to, sqlfunc.Assignment)
	if err != nil {
		panic("decl: no cast between types of times: " + err.Error())
	}
	return cast.X
}
