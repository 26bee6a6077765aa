package deadletter

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/batch"
)

// TableRow is a letter as a table holds it: each field is the column of its name in JSON.
type TableRow struct {
	Pipeline  string `json:"pipeline"`
	Txid      uint64 `json:"txid"`
	Kind      string `json:"kind"`
	Source    string `json:"source"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	// Timestamp is a number, as a record may have one that no column of times takes; nil: it has none.
	Timestamp *int64 `json:"timestamp_ms"`
	Stage     string `json:"stage"`
	Step      string `json:"step"`
	Cause     string `json:"cause"`
	Key       []byte `json:"key"`
	Value     []byte `json:"value"`
	Headers   string `json:"headers"` // the array that a line of JSON has
}

// AppendTableRow appends the JSON of the letter's TableRow. A zero byte in the cause, which may quote the record, becomes U+FFFD: not every
// database's texts can hold one.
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

// Letter is the one that the row was made of.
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
