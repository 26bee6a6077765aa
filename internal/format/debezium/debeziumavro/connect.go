package debeziumavro

import (
	"cmp"

	"github.com/twmb/avro"

	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
)

// RowSchema returns the Kafka Connect schema of the rows in events with an Avro schema. It has no fields for the
// documents of MongoDB. ok is false if the schema is not that of a change event.
func RowSchema(s *schemacodec.AvroSchema) (_ *debezium.ConnectSchema, ok bool) {
	envelope := nonNull(s.Parsed().Root())
	for _, name := range []string{"before", "after", "source", "op"} {
		if field(envelope, name).Type == "" {
			return nil, false
		}
	}
	row := &debezium.ConnectSchema{Type: "struct"}
	fields := rowIn(envelope).Fields
	for i := range fields {
		column := connectSchema(nonNull(&fields[i].Type))
		column.Field = fields[i].Name
		row.Fields = append(row.Fields, *column)
	}
	return row, true
}

var connectPrimitives = map[string]string{"int": "int32", "long": "int64", "record": "struct", "enum": "string", "fixed": "bytes"}

// connectSchema converts the type of a column. It leaves out the members of a record.
func connectSchema(n *avro.SchemaNode) *debezium.ConnectSchema {
	primitive, _ := n.Props["connect.type"].(string)
	name, _ := n.Props["connect.name"].(string)
	// A later use of a named type has only that name.
	s := &debezium.ConnectSchema{Type: cmp.Or(primitive, connectPrimitives[n.Type], n.Type), Name: name}
	if n.Type == "io.debezium.data.VariableScaleDecimal" {
		s.Type, s.Name = "struct", n.Type
	}
	parameters, _ := n.Props["connect.parameters"].(map[string]any)
	s.Parameters.Scale, _ = parameters["scale"].(string)
	s.Parameters.Precision, _ = parameters["connect.decimal.precision"].(string)
	if n.Items != nil {
		s.Items = connectSchema(nonNull(n.Items))
	}
	return s
}
