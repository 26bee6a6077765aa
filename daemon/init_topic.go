package daemon

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/format/schemaid"
	"github.com/tridentd/tridentd/internal/lang/starter"
	"github.com/tridentd/tridentd/internal/op/schemadecode"
)

// sampledOffsets is how many offsets of a topic init reads, divided among its partitions.
const sampledOffsets = 5000

// sampleTopic samples a Kafka topic, and sets the connector, the format and the fields of p.
func (f *initFlags) sampleTopic(ctx context.Context, p *starter.Pipeline) error {
	cluster := kafka.New(f.brokers...)
	connection := []starter.Setting{{Name: "brokers", Values: []string{starter.Literal(strings.Join(f.brokers, ","))}, List: true}}
	if len(f.brokers) == 0 {
		if os.Getenv("KAFKA_BROKERS") == "" {
			return cmdline.UsageErrorf("name the brokers with --brokers, or set KAFKA_BROKERS")
		}
		cluster, connection = kafka.FromEnv(), connectionFromEnv()
	}
	topics := starter.Setting{Name: "topics", Values: []string{starter.Literal(f.topic)}, List: true}
	p.Connector = starter.Setting{Name: "kafka", Below: append([]starter.Setting{topics}, connection...)}
	ctx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	records, err := firstRecords(ctx, cluster.Topics(f.topic).NoMirror())
	if e, ok := errors.AsType[*batch.Error](err); ok { // drop its location, which names a source that does not exist yet
		err = batch.NewError(e.Kind, e.Code, "", e.Err, e.Remedy)
	}
	if err != nil {
		return fmt.Errorf("sampling topic %s: %w", f.topic, err)
	}
	all := len(records)
	records = slices.DeleteFunc(records, func(r batch.Record) bool { return r.Value == nil })
	if len(records) == 0 {
		return cmdline.UsageErrorf("topic %s has no record with a value to sample; send it some, and run init again", f.topic)
	}
	p.Records, p.SkipsTombstones = len(records), len(records) < all
	var docs [][]byte
	tagged, text := 0, 0
	for _, r := range records {
		v := r.Value
		doc, hasID := schemaid.Trim(v)
		if !hasID {
			doc = v
		} else {
			tagged++
		}
		if utf8.Valid(v) {
			text++
		}
		if bytes.HasPrefix(bytes.TrimSpace(doc), []byte("{")) && json.Valid(doc) {
			docs = append(docs, doc)
		}
	}
	switch {
	case 2*len(docs) > len(records):
		describeJSON(docs, keysOf(ctx, records, nil), p)
	case tagged == len(records):
		err = f.describeTagged(ctx, records, p)
	case text == len(records):
		p.Decode.Name = "string"
	default:
		p.Decode.Name = "bytes"
	}
	return err
}

// connectionFromEnv returns connection settings of the form ${NAME}, for the brokers and for each variable of the
// client id, TLS or SASL that is set. The variables are those of kafka.FromEnv.
func connectionFromEnv() []starter.Setting {
	settings := []starter.Setting{{Name: "brokers", Values: []string{"${KAFKA_BROKERS}"}, List: true}}
	if os.Getenv("KAFKA_CLIENT_ID") != "" {
		settings = append(settings, starter.Setting{Name: "client_id", Values: []string{"${KAFKA_CLIENT_ID}"}})
	}
	for _, group := range [][]string{
		{"tls", "", "ca_file", "cert_file", "key_file", "server_name"},
		{
			"sasl", "mechanism", "user", "password", "password_file",
			"token_file", "token_url", "token_ca_file", "client_id", "client_secret", "client_secret_file", "scope",
			"audience", "extensions", "principal", "keytab_file", "krb5_conf", "service",
		},
	} {
		var set []starter.Setting
		for _, key := range group[1:] {
			if name := strings.ToUpper(strings.TrimSuffix("kafka_"+group[0]+"_"+key, "_")); os.Getenv(name) != "" {
				set = append(set, starter.Setting{Name: cmp.Or(key, "enabled"), Values: []string{"${" + name + "}"}})
			}
		}
		if len(set) > 0 {
			settings = append(settings, starter.Setting{Name: group[0], Below: set})
		}
	}
	return settings
}

// firstRecords reads the keys and values at the beginning of each partition.
func firstRecords(ctx context.Context, src emitter.Source) (records []batch.Record, err error) {
	em, err := src.Open("input", emitter.Lines, emitter.Env{Logger: hclog.NewNullLogger()})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, em.Close(ctx)) }()
	starts, err := em.Open(ctx, nil, true)
	if err != nil {
		return nil, err
	}
	em.Admit(starts)
	ends, err := em.Ends(ctx)
	if err != nil {
		return nil, err
	}
	starts = slices.DeleteFunc(starts, func(at batch.Position) bool { return ends[at.Partition] <= at.Next })
	starts = starts[:min(len(starts), sampledOffsets/50)]
	for _, at := range starts {
		r := batch.Range{Partition: at.Partition, Start: at.Next, Identity: at.Identity, LeaderEpoch: batch.NoEpoch}
		r.End = min(ends[at.Partition], at.Next+int64(sampledOffsets/len(starts)))
		if err := em.Read(ctx, r, func(c *batch.Chunk) error {
			for i := range c.Records {
				records = append(records, batch.Record{Key: bytes.Clone(c.Records[i].Key), Value: bytes.Clone(c.Records[i].Value)})
			}
			return nil
		}); err != nil {
			return nil, err
		}
	}
	return records, nil
}

// describeTagged sets the format and the fields of p for records that begin with a schema ID. The fields are those of
// the last record's schema, which is likely the newest in the sample.
func (f *initFlags) describeTagged(ctx context.Context, records []batch.Record, p *starter.Pipeline) error {
	last := &records[len(records)-1]
	id, rest, err := schemaid.Cut(last.Value)
	if err != nil {
		return err
	}
	if f.registry == "" {
		return cmdline.UsageErrorf("the records of topic %s begin with the schema ID %s; name the registry with --registry",
			f.topic, id)
	}
	registry, err := schema.New(schema.Config{URLs: []string{f.registry}})
	if err != nil {
		return err
	}
	lookups := &schemaid.Lookups{Context: ctx, Topic: f.topic, Hurried: true}
	ctx = schemaid.Request{Lookups: lookups}.NewContext(ctx)
	url := starter.Setting{Name: "url", Values: []string{starter.Literal(f.registry)}}
	registrySetting := starter.Setting{Name: "registry", Below: []starter.Setting{url}}
	if events := avroEvents(ctx, records, registry); events != nil && p.FromEvents(events, keysOf(ctx, records, registry)) {
		format := starter.Setting{Name: "format", Values: []string{"avro"}}
		p.Decode.Below = append(p.Decode.Below, format, registrySetting)
		return nil
	}
	var listed listedSchema
	format, from := "avro", schemadecode.Schemas{Registry: registry}
	if listed, err = schemacodec.LookupsOf(registry).AvroOf(ctx, last.Value[:len(last.Value)-len(rest)]); err != nil {
		tag, _, protoErr := schemaid.Split(last, true)
		if protoErr == nil {
			listed, protoErr = schemacodec.LookupsOf(registry).MessageOf(ctx, tag)
		}
		if protoErr != nil {
			return err
		}
		format, from.Protobuf = "protobuf", true
	}
	columns, err := sampleSchema(listed, from, lookups, nil, records)
	p.Decode = starter.Setting{Name: format, Below: []starter.Setting{registrySetting}}
	p.Fields, p.FromSchema = starter.FromSchema(columns), true
	return err
}
