package daemon

import (
	"bytes"
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/format/debezium/debeziumavro"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/format/schemaid"
	"github.com/tridentd/tridentd/internal/lang/starter"
	"github.com/tridentd/tridentd/internal/op/schemadecode"
)

// describeJSON sets the format and the fields of p for JSON documents, which may be Debezium's events.
func describeJSON(docs [][]byte, keys starter.RecordKeys, p *starter.Pipeline) {
	if events := starter.ParseEvents(docs); events == nil || !p.FromEvents(events, keys) {
		p.Decode.Name, p.Fields = "json", starter.FromJSON(docs)
	}
}

// keysOf returns the fields in the last key of some records. registry is nil for values in JSON.
func keysOf(ctx context.Context, records []batch.Record, registry *schema.Registry) starter.RecordKeys {
	for _, r := range slices.Backward(records) {
		if r.Key == nil {
			continue
		}
		doc, tagged := schemaid.Trim(r.Key)
		if !tagged {
			doc = r.Key
		}
		if bytes.HasPrefix(doc, []byte("{")) || !tagged || registry == nil {
			payload, _ := starter.Unwrap(doc)
			return starter.RecordKeys{Fields: starter.MemberNames(payload)}
		}
		request := schemaid.RequestOf(ctx)
		request.OfKey = true
		s, err := avroSchemaOf(request.NewContext(ctx), r.Key, registry)
		if err != nil { // the key is then guessed, and the file says so
			return starter.RecordKeys{}
		}
		return starter.RecordKeys{Fields: s.Members()}
	}
	return starter.RecordKeys{Absent: true}
}

// avroSchemaOf returns the schema of a key or value that begins with a schema ID.
func avroSchemaOf(ctx context.Context, tagged []byte, registry *schema.Registry) (*schemacodec.AvroSchema, error) {
	_, rest, err := schemaid.Cut(tagged)
	if err != nil {
		return nil, err
	}
	return schemacodec.LookupsOf(registry).AvroOf(ctx, tagged[:len(tagged)-len(rest)])
}

// avroEvents returns the change events among Avro records. It returns nil if the last record is not a change event.
func avroEvents(ctx context.Context, records []batch.Record, registry *schema.Registry) (events []starter.Event) {
	var targets []catalog.Target
	for _, name := range []string{"op", "before", "after", "source"} {
		targets = append(targets, catalog.Target{Name: name, Type: vec.Type{Kind: vec.Any}, Column: new(vec.Column)})
	}
	mem := new(vec.Arena)
	decoder := schemadecode.Schemas{Registry: registry}.NewDecoder(targets, mem)
	schemaid.Announce(decoder, schemaid.RequestOf(ctx).Lookups)
	rows := map[*schemacodec.AvroSchema]*debezium.ConnectSchema{}
	for _, r := range slices.Backward(records) {
		s, err := avroSchemaOf(ctx, r.Value, registry)
		if err == nil && rows[s] == nil {
			rows[s], _ = debeziumavro.RowSchema(s)
		}
		if rows[s] == nil && events == nil {
			return nil
		}
		mem.Reset()
		for _, t := range targets {
			t.Column.Reset(t.Type, 1)
		}
		if rows[s] == nil || decoder.Decode(&r, 0) != nil {
			continue // a run reports the record
		}
		doc := []byte("{")
		for _, t := range targets {
			doc = append(value.AppendJSON(append(doc, `"`+t.Name+`":`...), t.Column.Value(0)), ',')
		}
		doc[len(doc)-1] = '}'
		if e, ok := starter.ParseEvent(doc); ok {
			events = append(events, e.WithSchema(rows[s]))
		}
	}
	slices.Reverse(events)
	return events
}
