package schemacodec

import (
	"encoding/json"
	"fmt"
	"regexp"
)

// AvroColumn is a column of the rows for which a schema is derived.
type AvroColumn struct {
	Name  string // dots separate the names of nested records
	Type  AvroScalar
	Array bool // the column has arrays of Type
}

// AvroScalar is a primitive type of Avro, with an optional logical type.
type AvroScalar struct {
	Type      string `json:"type"`
	Logical   string `json:"logicalType,omitempty"`
	Precision int    `json:"precision,omitempty"`
	Scale     int    `json:"scale,omitempty"`
}

// The JSON of a derived schema.
type (
	derivedRecord struct {
		Type      string         `json:"type"`
		Name      string         `json:"name"`
		Namespace string         `json:"namespace"`
		Fields    []derivedField `json:"fields"`
	}
	derivedField struct {
		Name    string `json:"name"`
		Type    []any  `json:"type"`
		Default any    `json:"default"`
	}
	derivedArray struct {
		Type  string `json:"type"`
		Items []any  `json:"items"`
	}
)

var avroName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

// DeriveAvro returns the text of a schema for rows with the given columns.
//
// Every field is nullable and has the default null, and the names of the records depend on nothing but their paths. The
// schemas before and after adding or removing a column can therefore read each other's records.
//
// The text is hashed into the plan, so it must not change.
func DeriveAvro(columns []AvroColumn) (string, error) {
	fields := make([]Field, len(columns))
	for i, c := range columns {
		fields[i].Name = c.Name
	}
	root, err := origins(fields)
	if err != nil {
		return "", err
	}
	record, err := deriveRecord(root, "tridentd", columns)
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(record)
	return string(text), err
}

func deriveRecord(o *origin, namespace string, columns []AvroColumn) (record derivedRecord, err error) {
	record = derivedRecord{Type: "record", Name: "Row", Namespace: namespace}
	for _, m := range o.members {
		var t any
		if !avroName.MatchString(m.name) {
			return record, fmt.Errorf("%q is not a valid name in Avro, which allows A-Z, a-z, _ and, "+
				"after the first character, digits", m.name)
		}
		if m.at >= 0 {
			t = columns[m.at].derivedType()
		} else if t, err = deriveRecord(m, namespace+"."+m.name, columns); err != nil {
			return record, err
		}
		record.Fields = append(record.Fields, derivedField{Name: m.name, Type: []any{"null", t}})
	}
	return record, nil
}

func (c *AvroColumn) derivedType() any {
	var t any = c.Type
	if c.Type.Logical == "" {
		t = c.Type.Type
	}
	if c.Array {
		return derivedArray{Type: "array", Items: []any{"null", t}}
	}
	return t
}
