package decl

import (
	"slices"

	"github.com/tridentd/tridentd/internal/lang/setting"
)

const jsonDecimals = "json_decimals"

// defaultDecimalsField returns the setting json_decimals of the whole pipeline.
func defaultDecimalsField() *setting.Field {
	return &setting.Field{
		Name: jsonDecimals, Kind: setting.Enum, Enum: []string{"string", "number"}, Default: "string",
		Doc: "How sinks write decimals in JSON: as `\"19.9\"` or as `19.9`. " +
			"See [Decimals in JSON](sinks.md#decimals-in-json).",
	}
}

// sinkDecimalsField returns the setting json_decimals of a sink.
func sinkDecimalsField() *setting.Field {
	f := defaultDecimalsField()
	f.Default = "the pipeline's"
	f.Doc = "How this sink writes decimals in JSON."
	return f
}

// readDecimals reads a sink's setting json_decimals. If n is nil, that of the pipeline applies.
func (b *reader) readDecimals(s *Sink, n *setting.Node) {
	writesJSON := s.Encode.Form == "json" || s.Connector == "redis"
	switch {
	case n == nil:
		s.decimalNumbers = writesJSON && b.d.Settings.Get(jsonDecimals).Str() == "number"
	case writesJSON:
		s.decimalNumbers = n.Text == "number"
	default:
		b.Add(n.KeyAt, "remove it", "sink %s: %s applies only to a sink that writes JSON", s.Name, jsonDecimals)
	}
}

// WritesNumbers implements catalog.Sink.WritesNumbers. The columns of a key in Redis keep their form, because they name
// the entries.
func (s *Sink) WritesNumbers(field string) bool {
	return s.decimalNumbers && (!s.Table || !slices.Contains(s.RemovalKey(), field))
}
