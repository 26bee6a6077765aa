package deadletter

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
)

// line is the JSON form of a Letter.
type line struct {
	Pipeline  string   `json:"pipeline"`
	Txid      uint64   `json:"txid"`
	Kind      string   `json:"kind"`
	Source    string   `json:"source"`
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	Offset    int64    `json:"offset"`
	Timestamp *string  `json:"timestamp"`
	Stage     string   `json:"stage,omitempty"`
	Step      string   `json:"step"`
	Cause     string   `json:"cause"`
	Key       raw      `json:"key"`
	Value     raw      `json:"value"`
	Headers   []header `json:"headers"`
}

type header struct {
	Key   string `json:"key"`
	Value raw    `json:"value"`
}

// raw is a byte slice that is encoded as a JSON string if it is valid UTF-8, and otherwise as {"base64": …}. A nil
// slice is null.
type raw []byte

func (r raw) MarshalJSON() ([]byte, error) {
	if r == nil {
		return []byte("null"), nil
	}
	if utf8.Valid(r) {
		return marshal(string(r))
	}
	return json.Marshal(map[string][]byte{"base64": r})
}

func (r *raw) UnmarshalJSON(b []byte) error {
	switch {
	case bytes.Equal(b, []byte("null")):
		*r = nil
		return nil
	case len(b) > 0 && b[0] == '"':
		var s string
		err := json.Unmarshal(b, &s)
		*r = []byte(s)
		return err
	}
	var o struct {
		Base64 *[]byte `json:"base64"`
	}
	if err := json.Unmarshal(b, &o); err != nil {
		return err
	}
	if o.Base64 == nil || *o.Base64 == nil {
		return errors.New(`bytes are a string, {"base64": "…"} or null`)
	}
	*r = *o.Base64
	return nil
}

// marshal writes JSON without the escapes that HTML needs.
func marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

// AppendJSON appends the dead letter as one line of JSON, without a newline. Valid UTF-8 is written as a string, other
// bytes as {"base64": "…"}.
func (l *Letter) AppendJSON(dst []byte) []byte {
	v := line{
		Pipeline: l.Pipeline, Txid: uint64(l.Txid), Kind: l.Kind, Source: l.Partition.Source, Topic: l.Partition.Topic,
		Partition: l.Partition.Number, Offset: l.Offset, Stage: l.Stage, Step: l.Step, Cause: l.Cause, Key: l.Key, Value: l.Value, Headers: headersOf(l),
	}
	if l.Timestamp != 0 {
		t := TimeText(l.Timestamp)
		v.Timestamp = &t
	}
	return append(dst, plain(&v)...)
}

// plain encodes v as JSON. v must hold only numbers, strings and bytes, so that encoding cannot fail.
func plain(v any) []byte {
	b, err := marshal(v)
	if err != nil {
		panic("deadletter: " + err.Error())
	}
	return b
}

func headersOf(l *Letter) []header {
	all := []header{}
	for _, h := range l.Headers {
		all = append(all, header{h.Key, h.Value})
	}
	return all
}

func (l *Letter) addHeaders(all []header) {
	for _, h := range all {
		l.Headers = append(l.Headers, batch.Header{Key: h.Key, Value: h.Value})
	}
}

// ParseJSON decodes a dead letter written by AppendJSON.
func ParseJSON(b []byte) (*Letter, error) {
	var v line
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(&v); err != nil {
		return nil, fmt.Errorf("the line is not a dead letter: %w", err)
	}
	l := &Letter{
		Pipeline: v.Pipeline, Txid: batch.Txid(v.Txid), Kind: v.Kind, Partition: batch.Partition{Source: v.Source, Topic: v.Topic, Number: v.Partition},
		Offset: v.Offset, Stage: v.Stage, Step: v.Step, Cause: v.Cause, Key: v.Key, Value: v.Value,
	}
	if v.Pipeline == "" || v.Txid == 0 {
		return nil, errors.New("the line is not a dead letter: it names no pipeline and txid")
	}
	if v.Timestamp != nil {
		t, err := time.Parse(time.RFC3339, *v.Timestamp)
		if err != nil {
			return nil, fmt.Errorf("the line is not a dead letter: timestamp: %w", err)
		}
		l.Timestamp = t.UnixMilli()
	}
	l.addHeaders(v.Headers)
	return l, nil
}
