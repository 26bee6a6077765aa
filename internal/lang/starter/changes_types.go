package starter

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/format/debezium"
)

// unavailable is what Debezium sends for a large value that an update has not changed.
const unavailable = `"__debezium_unavailable_value"`

// changeFields returns the columns of the new rows of some events, and the settings of the format that they need.
func changeFields(events []Event) (fields []*Field, settings []Setting) {
	c := collector{byName: map[string]*Field{}, objects: map[string]bool{}}
	schemas := map[string]*debezium.ConnectSchema{} // the latest of each column
	var latest Event
	for _, e := range events {
		for _, name := range e.Columns {
			raw := e.After[name]
			if e.document {
				raw = plainJSON(raw)
			}
			if string(raw) == unavailable {
				raw = []byte("null")
			}
			c.member(name, raw, maxNesting) // a column is not listed member by member
			if e.Schema != nil {
				schemas[name] = e.Schema.Member(name)
			}
			latest = e
		}
	}
	var dropped, dates []string
	textDecimals := false
	for _, f := range c.fields {
		schema := schemas[f.Name]
		f.summarize()
		isPlainString := schema != nil && schema.Type == "string" && schema.Name == ""
		switch {
		case (schema == nil || isPlainString) && !latest.document && f.holdsDecimalTexts():
			f.Type, textDecimals = "decimal", true
		case schema != nil:
			f.fromConnectSchema(schema, latest.Connector)
		default:
			f.inferColumn()
			if f.SQLType == "date" && f.values[0].form == jsonLiteral {
				dates = append(dates, Literal(f.Name))
			}
		}
		if latest.After[f.Name] == nil && !latest.document {
			dropped = append(dropped, Literal(f.Name))
			f.Note = plainNote("the latest events lack it; see dropped and renamed")
		}
	}
	if textDecimals {
		settings = append(settings, Setting{Name: "decimals", Values: []string{"string"}})
	}
	if dates != nil {
		settings = append(settings, Setting{Name: "dates", Values: dates, List: true, OnlyYAML: true})
	}
	if dropped != nil {
		settings = append(settings, Setting{Name: "dropped", Values: dropped, List: true})
	}
	return c.fields, settings
}

// plainJSON replaces a scalar of MongoDB's Extended JSON with the JSON of the value that it is read as.
func plainJSON(raw []byte) []byte {
	var wrapper map[string]json.RawMessage
	if json.Unmarshal(raw, &wrapper) != nil || len(wrapper) != 1 {
		return raw
	}
	if id := wrapper["$oid"]; id != nil {
		return id
	}
	for _, name := range []string{"$numberInt", "$numberLong", "$numberDecimal"} {
		if number := stringIn(wrapper[name]); floating.MatchString(number) {
			return []byte(number)
		}
	}
	if millis, err := strconv.ParseInt(string(wrapper["$date"]), 10, 64); err == nil {
		return strconv.AppendQuote(nil, time.UnixMilli(millis).UTC().Format(time.RFC3339Nano))
	}
	return raw
}

var decimalText = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?$`)

// holdsDecimalTexts reports whether the values look like those of decimal.handling.mode=string. Versions such as 1.1 and
// 1.10 do not, because a decimal has trailing zeros only up to the scale of its column.
func (f *Field) holdsDecimalTexts() bool {
	scales, padded := map[int]bool{}, false
	for _, v := range f.values {
		_, fraction, _ := strings.Cut(v.text, ".")
		scales[len(fraction)], padded = true, padded || strings.HasSuffix(fraction, "0")
	}
	hasFraction := len(scales) > 1 || len(scales) == 1 && !scales[0]
	return hasFraction && (len(scales) == 1 || !padded) && f.allOfForm(jsonString) && f.all(decimalText.MatchString)
}

func (f *Field) allOfForm(want form) bool {
	return !slices.ContainsFunc(f.values, func(v sampled) bool { return v.form != want })
}

var (
	variableScale = regexp.MustCompile(`^\{\s*"scale":\s*-?\d+,\s*"value":\s*"[^"]+"\s*\}$`)
	dateName      = regexp.MustCompile(`(?i:date|_on|birthday)$`)
)

// inferColumn is infer for a column of events without a schema.
func (f *Field) inferColumn() {
	f.infer(nil)
	isFloat := func(s string) bool { return floating.MatchString(s) || isNonFinite(s) }
	isBase64 := func(s string) bool { _, err := base64.StdEncoding.Strict().DecodeString(s); return err == nil }
	isPadded := func(v sampled) bool { return strings.HasSuffix(v.text, "=") }
	isDayOfThisCentury := func(s string) bool {
		const year2000, year2100 = 10_957, 47_482
		n, _ := strconv.Atoi(s)
		return year2000 <= n && n < year2100
	}
	switch {
	case len(f.values) == 0:
		f.SQLType = "text"
	case f.Layout != "": // change events take no layout
		f.Type = "string"
		f.SQLType = ""
		f.Layout = ""
	case f.allOfForm(jsonNested) && f.all(variableScale.MatchString):
		f.Type = "decimal"
		f.Note = note{}
		f.Example = ""
	case f.Type == "" && f.all(isFloat):
		f.Type, f.Note = "float", note{}
	case f.Type == "int" && dateName.MatchString(f.Name) && f.all(isDayOfThisCentury):
		f.Type, f.SQLType = "timestamp", "date"
	case f.Type == "string" && f.all(isBase64) && slices.ContainsFunc(f.values, isPadded):
		const unknown = "base64; if it is a decimal, whose scale the events lack, write "
		f.Note.yaml = unknown + fmt.Sprintf("decimal, and add scales: {%s: 2} under debezium", f.key())
		f.Note.sql = unknown + "numeric, and add the option " + option("scales."+f.Name, "2")
	}
}

func isNonFinite(s string) bool {
	return slices.Contains([]string{"nan", "infinity", "-infinity"}, strings.ToLower(s))
}

// columnType is the type of a column in YAML and in SQL. The first is empty if YAML has none.
type columnType struct{ yaml, sql string }

// connectTypes has the types of Kafka Connect's primitive types, and of the last part of a logical type's name.
var connectTypes = map[string]columnType{
	"boolean": {"bool", "boolean"}, "string": {"string", "text"}, "bytes": {"bytes", "bytea"},
	"int8": {"int", "smallint"}, "int16": {"int", "smallint"}, "int32": {"int", "integer"}, "int64": {"int", "bigint"},
	"float": {"float", "real"}, "double": {"float", "double precision"},

	"Decimal": {"decimal", "numeric"}, "VariableScaleDecimal": {"decimal", "numeric"},
	"Uuid": {"string", "uuid"}, "Json": {"string", "jsonb"},
	"Date": {"timestamp", "date"}, "IsoDate": {"timestamp", "date"}, "ZonedTimestamp": {"timestamp", "timestamptz"},
	"Timestamp": {"timestamp", "timestamp"}, "MicroTimestamp": {"timestamp", "timestamp"},
	"NanoTimestamp": {"timestamp", "timestamp"}, "IsoTimestamp": {"timestamp", "timestamp"},
	"Time": {"int", "time"}, "MicroTime": {"int", "time"}, "NanoTime": {"int", "time"},
	"MicroDuration": {"int", "interval"}, "NanoDuration": {"int", "interval"}, "Interval": {"string", "interval"},
}

func logicalName(s *debezium.ConnectSchema) string {
	if !strings.HasPrefix(s.Name, "io.debezium.") && !strings.HasPrefix(s.Name, "org.apache.kafka.connect.") {
		return ""
	}
	return s.Name[strings.LastIndexByte(s.Name, '.')+1:]
}

func connectType(s *debezium.ConnectSchema, connector string) columnType {
	if s.Items != nil {
		if s.Items.Items != nil {
			return columnType{sql: "jsonb"}
		}
		return columnType{sql: connectType(s.Items, connector).sql + "[]"}
	}
	t, ok := connectTypes[logicalName(s)]
	if !ok {
		t, ok = connectTypes[s.Type]
	}
	switch {
	case !ok:
		return columnType{sql: "jsonb"}
	case t.sql == "numeric":
		precision, _ := strconv.Atoi(s.Parameters.Precision)
		scale, _ := strconv.Atoi(s.Parameters.Scale)
		t.sql = Numeric(precision, scale)
	case t.sql == "time" && (connector == "mysql" || connector == "mariadb"): // their TIME can be negative, or exceed a day
		t.sql = "interval"
	}
	return t
}

const infiniteList = "left out, because only a pipeline in SQL can read a list of infinite times"

// fromConnectSchema sets the types of a column that has a schema.
func (f *Field) fromConnectSchema(s *debezium.ConnectSchema, connector string) {
	t := connectType(s, connector)
	f.Type, f.SQLType = t.yaml, t.sql
	if t.yaml == "decimal" || t.yaml == "bytes" || t.sql != "timestamptz" && t.yaml == "timestamp" {
		f.Example = "" // it is encoded
	}
	finerThanSQL := strings.HasPrefix(logicalName(s), "Nano") && !f.all(isWholeMicros)
	switch {
	case finerThanSQL:
		f.SQLType, f.Note.sql = "bigint", "nanoseconds, which "+t.sql+" would round"
	case t.sql == "timestamptz" && !f.all(fitsMicros):
		f.SQLType, f.Note.sql = "text", roundsNanos
	}
	if s.Items != nil && connectType(s.Items, connector).yaml == "timestamp" {
		isFinite := func(list string) bool {
			elements := strings.FieldsFunc(list, func(r rune) bool { return strings.ContainsRune(`[]," `, r) })
			return !slices.ContainsFunc(elements, func(text string) bool { return !isFiniteTime(text, logicalName(s.Items)) })
		}
		if !f.all(isFinite) {
			f.Note.yaml = infiniteList
		}
	}
	if t.yaml == "timestamp" && !f.all(func(text string) bool { return isFiniteTime(text, logicalName(s)) }) {
		f.Type, f.Note.yaml = "int", "a time that can be infinite"
		if s.Type == "string" {
			f.Type = "string"
		}
	}
}

// isFiniteTime reports whether a value of a logical type is not one of those that stand for infinity.
func isFiniteTime(text, logical string) bool {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return !isNonFinite(text)
	}
	limit := int64(9e18)
	if logical == "Date" {
		limit = 2e9
	}
	return -limit < n && n < limit
}
