package deadletter

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/batch"
)

// TableRow is a dead letter as a table row. Each field's JSON name is its column.
type TableRow struct {
	Pipeline  string `json:"pipeline"`
	Txid      uint64 `json:"txid"`
	Kind      string `json:"kind"`
	Source    string `json:"source"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	// Timestamp is a number, because a record's timestamp may be out of range for a time column. It is nil if there is
	// none.
	Timestamp *int64 `json:"timestamp_ms"`
	Stage     string `json:"stage"`
	Step      string `json:"step"`
	Cause     string `json:"cause"`
	Key       []byte `json:"key"`
	Value     []byte `json:"value"`
	Headers   string `json:"headers"` // the same array as in a JSON line
}

// AppendTableRow appends the dead letter's TableRow as JSON. The cause may quote the record, and some databases reject
// zero bytes in text, so they become U+FFFD.
func (l *Letter) AppendTableRow(dst []byte) []byte {
	r := TableRow{
		Pipeline: l.Pipeline, Txid: uint64(l.Txid), Kind: l.Kind, Source: l.Partition.Source, Topic: l.Partition.Topic, Partition: l.Partition.Number,
		Offset: l.Offset, Stage: l.Stage, Step: l.Step, Cause: strings.ReplaceAll(l.Cause, "\x00", "\uFFFD"), Key: l.Key, Value: l.Value, Headers: string(plain(headersOf(l))),
	}
	if l.Timestamp != 0 {
		r.Timestamp = &l.Timestamp
	}
	return append(dst, plain(&r)...)
}

// Letter converts the row back to a dead letter.
func (r *TableRow) Letter() (*Letter, error) {
	var headers []header
	if err := json.Unmarshal([]byte(r.Headers), &headers); err != nil {
		return nil, fmt.Errorf("headers: %w", err)
	}
	l := &Letter{
		Pipeline: r.Pipeline, Txid: batch.Txid(r.Txid), Kind: r.Kind, Partition: batch.Partition{Source: r.Source, Topic: r.Topic, Number: r.Partition},
		Offset: r.Offset, Stage: r.Stage, Step: r.Step, Cause: r.Cause, Key: r.Key, Value: r.Value,
	}
	if r.Timestamp != nil {
		l.Timestamp = *r.Timestamp
	}
	l.addHeaders(headers)
	return l, nil
}
