package upgrade

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/format/csvscan"
	"github.com/tridentd/tridentd/internal/format/delimited"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file reads again the first records that a source still holds of those that the store has processed.

// The limits of the sample of one source.
const (
	sampleRanges   = 8
	sampleRecords  = 250     // of each range
	sampleBytes    = 1 << 18 // of each range, apart from its last record
	samplePatience = 5 * time.Second
)

// object is a record, with the values of package json. The cells of CSV are strings.
type object = map[string]any

// sample has some records of a source. If it has none because the source may only be unavailable, unanswered says why.
type sample struct {
	records    []object
	unanswered error
}

// sampleOf returns some records of a source of files or topics, or none if they cannot be read. An unavailable source is
// no error, because a store must answer queries without its input.
func (s *Store) sampleOf(ctx context.Context, source *plan.Source) []object {
	if s.samples == nil {
		s.samples = map[string]sample{}
	}
	if _, isRead := s.samples[source.ID]; !isRead {
		s.samples[source.ID] = s.takeSample(ctx, source)
	}
	return s.samples[source.ID].records
}

func (s *Store) takeSample(ctx context.Context, source *plan.Source) sample {
	if len(source.Fields.Used) == 0 || !canSample(source) {
		return sample{}
	}
	ctx, cancel := context.WithTimeout(ctx, samplePatience)
	defer cancel()
	records, err := s.readSample(ctx, source)
	switch {
	case len(records) > 0:
		return sample{records: records}
	case err != nil && batch.KindOf(err) == batch.Transient:
		return sample{unanswered: err}
	}
	return sample{unanswered: ctx.Err()}
}

// canSample reports whether a source reads files or topics.
func canSample(source *plan.Source) bool {
	return source.ReadsFiles && source.Survey != nil || source.Exporter != nil && source.Survey != nil
}

func (s *Store) readSample(ctx context.Context, source *plan.Source) (all []object, _ error) {
	env := plan.Env{Logger: hclog.NewNullLogger(), Buffer: sampleRanges * sampleBytes}
	var saved []batch.Position
	for _, at := range s.Head.Positions {
		if at.Source == source.ID && at.Topic != "" { // the others are markers
			saved = append(saved, at.Position)
		}
	}
	ranges, err := heldRanges(ctx, source, env, saved)
	if len(ranges) == 0 {
		return nil, err
	}
	em, err := source.Open(env)
	if err != nil {
		return nil, err
	}
	defer em.Close(context.WithoutCancel(ctx)) //nolint:errcheck // it only reads
	if _, err := em.Open(ctx, saved, false); err != nil {
		return nil, err
	}
	sampled := 0
	for _, r := range ranges {
		records := readFirst(ctx, em, r, &source.Fields)
		all = append(all, records...)
		sampled += min(len(records), 1)
		if sampled == sampleRanges || ctx.Err() != nil {
			break
		}
	}
	return all, nil
}

// heldRanges returns the processed records that a source may still hold.
func heldRanges(ctx context.Context, source *plan.Source, env plan.Env, saved []batch.Position) (ranges []batch.Range, _ error) {
	starts := map[batch.Partition]int64{}
	if !source.ReadsFiles {
		surveys, err := source.Survey(ctx, env, emitter.SurveyQuery{Saved: saved})
		if err != nil {
			return nil, err
		}
		for _, s := range surveys {
			starts[s.Partition] = max(s.Start, 0)
		}
	}
	for _, at := range saved {
		if start := starts[at.Partition]; start < at.Next {
			r := batch.Range{Partition: at.Partition, Start: start, End: at.Next, Identity: at.Identity, LeaderEpoch: at.LeaderEpoch}
			ranges = append(ranges, r)
		}
	}
	return ranges, nil
}

var errSampled = errors.New("the sample is complete")

// readFirst returns the first records of a range, as far as they can be read.
func readFirst(ctx context.Context, em emitter.Emitter, r batch.Range, fields *plan.Fields) (records []object) {
	size := 0
	_ = em.Read(ctx, r, func(c *batch.Chunk) error {
		for i := range c.Records {
			if fields.InSchema != nil { // one record shows the schema
				records = append(records, schemaOf(&c.Records[i], c.Fields, r.Topic, fields))
				return errSampled
			}
			switch r := &c.Records[i]; {
			case c.Fields != nil:
				records = append(records, cellsOf(r.Value, csvscan.DialectOf(r), c.Fields, fields.Used))
			case fields.Cells != nil:
				records = append(records, cellsOf(delimited.TrimLineEnd(r.Value), fields.Dialect, fields.Cells, fields.Used))
			default:
				records = append(records, membersOf(r.Value, fields.InEvents))
			}
			size += len(c.Records[i].Value)
			if len(records) == sampleRecords || size >= sampleBytes {
				return errSampled
			}
		}
		return nil
	})
	return records
}

// schemaOf returns a plan.SchemaField for each used field of a record that has a schema. header is that of its chunk.
func schemaOf(r *batch.Record, header []string, topic string, fields *plan.Fields) object {
	if fields.Header != nil {
		header = fields.Header(r)
		if header == nil {
			return nil
		}
		header = append(header, topic)
	}
	o := object{}
	for _, f := range fields.Used {
		if described := fields.InSchema(header, f.Path); described.Path != "" {
			o[f.Path] = described
		}
	}
	return o
}

// cellsOf returns the used cells of a record of CSV under the names of their fields, which have always matched in any case.
func cellsOf(row []byte, dialect csvscan.Dialect, columns []string, used []plan.UsedField) object {
	cells, _, err := dialect.Split(row, nil, nil)
	if err != nil {
		return nil
	}
	header := csvscan.NewHeader(columns)
	o := object{}
	for _, f := range used {
		if i := header.Find(f.Path); i >= 0 && i < len(cells) {
			o[f.Path] = string(cells[i])
		}
	}
	return o
}

// membersOf returns the members of a JSON object, or the new row of a change event. It returns nil for other text.
func membersOf(text []byte, isEvent bool) (o object) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&o); err != nil || !isEvent {
		return o
	}
	if _, hasSchema := o["schema"]; hasSchema && o["payload"] != nil {
		o, _ = o["payload"].(object)
	}
	if _, isEnvelope := o["op"]; isEnvelope {
		o, _ = o["after"].(object)
	}
	return o
}
