package starter

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/format/debezium"
)

// Event is a change event of Debezium.
type Event struct {
	Op        string // c, r, u, d or t
	Table     string // the database table, with its schema; empty if the event does not say
	Connector string
	// Before and After are the members of the old and the new row, or nil.
	Before, After map[string]json.RawMessage
	Columns       []string                // the names in After, in their order
	Schema        *debezium.ConnectSchema // the schema of a row; nil if the event has none

	flattened bool // ExtractNewRecordState has flattened the event
	document  bool // the event comes from MongoDB
}

// WithSchema returns the event with the schema of its rows, and its columns in that order.
func (e Event) WithSchema(row *debezium.ConnectSchema) Event {
	if e.document {
		return e
	}
	e.Schema, e.Columns = row, nil
	for _, f := range row.Fields {
		if e.After[f.Field] != nil {
			e.Columns = append(e.Columns, f.Field)
		}
	}
	return e
}

// Changes is what a sample of change events says about their table.
type Changes struct {
	Key     []string // empty if none is known
	KeyNote string   // says where the key comes from, or why there is none
	// Events is set if the events cannot be applied to a table, and are read as a stream.
	Events bool
}

// Unwrap returns the payload of a document of Kafka Connect's JsonConverter, and its schema if it has one.
func Unwrap(doc []byte) (payload []byte, schema *debezium.ConnectSchema) {
	var envelope map[string]json.RawMessage
	if json.Unmarshal(doc, &envelope) != nil || len(envelope) != 2 || envelope["schema"] == nil || envelope["payload"] == nil {
		return doc, nil
	}
	if json.Unmarshal(envelope["schema"], &schema) != nil {
		return doc, nil
	}
	return envelope["payload"], schema
}

// ParseEvent reads a change event in JSON, with or without its schema. ok is false for any other document.
func ParseEvent(doc []byte) (e Event, ok bool) {
	payload, schema := Unwrap(doc)
	var all map[string]json.RawMessage
	if json.Unmarshal(payload, &all) != nil {
		return e, false
	}
	if all["__deleted"] != nil {
		return flattenedEvent(payload, all, schema), true
	}
	var source struct{ Connector, Schema, DB, Table, Collection string }
	_ = json.Unmarshal(all["source"], &source) // it is optional
	e.Op, e.Connector = stringIn(all["op"]), source.Connector
	if table := cmp.Or(source.Table, source.Collection); table != "" {
		e.Table = strings.TrimPrefix(cmp.Or(source.Schema, source.DB)+"."+table, ".")
	}
	after := []byte(all["after"])
	e.document = source.Connector == "mongodb"
	if e.document {
		after = []byte(stringIn(after))
	} else if schema != nil {
		e.Schema = schema.Member("after")
	}
	_ = json.Unmarshal(all["before"], &e.Before) // what is not an object is no row
	_ = json.Unmarshal(after, &e.After)
	e.Columns = MemberNames(after)
	switch e.Op {
	case "c", "r", "u":
		return e, e.After != nil || e.document
	case "d":
		return e, e.Before != nil || e.document
	}
	return e, e.Op == "t" && source.Connector != ""
}

// flattenedEvent returns the event for a row that ExtractNewRecordState has written. Its added fields are no columns.
func flattenedEvent(payload []byte, row map[string]json.RawMessage, schema *debezium.ConnectSchema) Event {
	e := Event{Op: "u", Table: stringIn(row["__table"]), Schema: schema, flattened: true}
	deleted := strings.Trim(string(row["__deleted"]), `"`) == "true"
	isAdded := func(name string) bool { return strings.HasPrefix(name, "__") }
	maps.DeleteFunc(row, func(name string, _ json.RawMessage) bool { return isAdded(name) })
	if deleted {
		e.Op, e.Before = "d", row
	} else {
		e.After, e.Columns = row, slices.DeleteFunc(MemberNames(payload), isAdded)
	}
	return e
}

// stringIn returns the content of a JSON string, or "" for any other value.
func stringIn(raw []byte) (text string) {
	_ = json.Unmarshal(raw, &text)
	return text
}

// ParseEvents returns the change events among some documents, or nil unless most of them are such events.
func ParseEvents(docs [][]byte) (events []Event) {
	const probed = 100 // so that other JSON is not parsed twice
	for i, doc := range docs {
		if i == probed && events == nil {
			return nil
		}
		if e, ok := ParseEvent(doc); ok {
			events = append(events, e)
		}
	}
	if 2*len(events) <= len(docs) {
		return nil
	}
	return events
}

// RecordKeys is what the keys of a topic's records show. The zero value is for a file, which has none.
type RecordKeys struct {
	Fields []string // the fields of the keys; nil if they could not be read
	Absent bool     // the records have no keys, so the database's table has no primary key
}

// FromEvents describes the table that some change events belong to. It reports false, and leaves a hint in p.Notes, if
// they do not describe one table.
func (p *Pipeline) FromEvents(events []Event, keys RecordKeys) bool {
	tables := map[string]bool{}
	for _, e := range events {
		tables[e.Table] = true
	}
	delete(tables, "")
	if len(tables) > 1 {
		p.Notes = append(p.Notes, fmt.Sprintf("These are Debezium's events of several tables (%q), so they are read as plain "+
			"records. To follow a table, give it a topic or file of its own.", slices.Sorted(maps.Keys(tables))))
		return false
	}
	fields, settings := changeFields(events)
	if len(fields) == 0 {
		p.Notes = append(p.Notes, "These are Debezium's events, but none has a new row, so they are read as plain records.")
		return false
	}
	for table := range tables { // order: there is at most one
		p.Table = table[strings.LastIndexByte(table, '.')+1:]
	}
	changes := findKey(events, fields, keys, p.Table)
	if events[0].flattened && changes.Key == nil {
		p.Notes = append(p.Notes, "These are rows that Debezium has flattened, but their key is unknown, so they are read as "+
			"plain records.")
		return false
	}
	if events[0].flattened {
		settings = append(settings, Setting{Name: "flattened", Values: []string{"true"}, Bare: true})
	}
	p.Notes = append(p.Notes, changes.KeyNote)
	p.Changes = &changes
	p.Fields = fields
	p.SkipsTombstones = false
	p.Decode = Setting{Name: "debezium", Below: settings}
	p.FromSchema = !slices.ContainsFunc(events, func(e Event) bool { return e.Schema == nil })
	return true
}
