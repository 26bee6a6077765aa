package backlog

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/state"
)

func (r *reader) readSink(ctx context.Context, name string) error {
	if rows := r.plan.SinkTraits[name].Rows; rows != "" {
		return r.readUpserted(ctx, name, rows)
	}
	add := r.addRecord
	if name == plan.DeadLettersSink {
		add = r.addDeadLetter
	} else if len(r.plan.SinkTraits[name].TableKey) > 0 {
		add = r.replaceRow
	}
	for txid := batch.Txid(1); txid <= r.snap.Txid(); txid++ {
		for _, record := range r.outputs[name][txid] {
			if err := add(name, record); err != nil {
				return err
			}
		}
	}
	return nil
}

// readUpserted reads the final rows of a sink that upserts. The changes that lead to them depend on the batches.
func (r *reader) readUpserted(ctx context.Context, name, rows string) error {
	result := r.results.of("sink " + name)
	var noTopic []byte
	if r.plan.SinkTraits[name].KeyedByRecord {
		noTopic = value.AppendKeyString(nil, "")
	}
	for stored, err := range r.snap.Scan(ctx, rows, nil, []byte{state.IndexMark}) {
		if err != nil {
			return err
		}
		row, err := upsert.Written(stored.Value)
		if err != nil {
			return err
		}
		if len(row) > 0 {
			result.add(bytes.TrimPrefix(stored.Key, noTopic), encodedText(row))
		}
	}
	return nil
}

// replaceRow applies a record to a table with a key, of which only the final rows are compared.
func (r *reader) replaceRow(name string, record sink.Record) error {
	rows := r.results.of("sink " + name).rows
	columns := r.plan.SinkTraits[name].TableKey
	if record.Value == nil {
		delete(rows, keyIn(record.Key, columns))
	} else {
		rows[keyIn(record.Value, columns)] = []string{bytesText(record.Value)}
	}
	return nil
}

// keyIn encodes some fields of a JSON object as a key. Any other text is the value of a table's only column.
func keyIn(object []byte, columns []string) string {
	var fields map[string]json.RawMessage
	if json.Unmarshal(object, &fields) != nil {
		return string(value.AppendKeyString(nil, bytesText(object)))
	}
	var key []byte
	for _, column := range columns {
		var text string
		if json.Unmarshal(fields[column], &text) != nil {
			text = string(fields[column])
		}
		key = value.AppendKeyString(key, text)
	}
	return string(key)
}

func (r *reader) addDeadLetter(_ string, record sink.Record) error {
	letter, err := deadletter.Read(record.Key, record.Value, record.Headers)
	if err != nil {
		return err
	}
	r.addRejected(letter.Kind, letter.Step, letter.Value)
	return nil
}

// addRecord leaves out the record's timestamp, which is that of the batch by default.
func (r *reader) addRecord(name string, record sink.Record) (err error) {
	if record.Value != nil && r.test.SinkValue != nil {
		if record.Value, err = r.test.SinkValue(name, record.Value); err != nil {
			return err
		}
	}
	parts := []string{bytesText(record.Value)}
	for _, h := range record.Headers {
		parts = append(parts, "header "+h.Key+"="+bytesText(h.Value))
	}
	var key []byte
	if record.Key != nil {
		key = value.AppendKeyString(nil, bytesText(record.Key))
	}
	subject := "sink " + name
	if record.Topic != "" {
		subject += " in " + record.Topic
	}
	result := r.results.of(subject)
	result.ordered = true
	result.add(key, strings.Join(parts, ", "))
	return nil
}
