package yaml

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/sink"
)

// kafkaRelay is a pipeline that sends every row of its source to a Kafka sink.
func kafkaRelay(source, sink, kafka string) (*pipeline.Pipeline, error) {
	return Parse("p.yaml", fmt.Appendf(nil, `
pipeline: p
on_bad_record: skip
connections: {kafka: {brokers: ["b:9092"]}}
sources:
  s: {kafka: {topics: [in]}, %s}
streams:
  rows: {from: s, steps: [{filter: true}]}
sinks:
  out: {from: rows, %s, kafka: {%s}}
`, source, sink, kafka), pipeline.Options{})
}

// recordText shows all parts of a record, and distinguishes null from empty.
func recordText(r sink.Record) string {
	show := func(b []byte) string {
		if b == nil {
			return "null"
		}
		return fmt.Sprintf("%q", b)
	}
	text := show(r.Key) + " " + show(r.Value)
	for _, h := range r.Headers {
		text += " " + h.Key + "=" + show(h.Value)
	}
	if r.Timestamp < 1e12 { // otherwise it is the batch timestamp
		text += fmt.Sprintf(" at %d", r.Timestamp)
	}
	if r.Topic != "" {
		text += " to " + r.Topic
	}
	return text
}

func TestKafkaSinkRecords(t *testing.T) {
	raw := func(key string, value []byte, timestamp int64, headers ...string) string {
		r := batch.Record{Key: []byte(key), Value: value, Timestamp: timestamp}
		for pair := range slices.Chunk(headers, 2) {
			r.Headers = append(r.Headers, batch.Header{Key: pair[0], Value: []byte(pair[1])})
		}
		return enginetest.Record(r)
	}
	for name, tc := range map[string]struct {
		source, sink, kafka string
		in, want, rejected  []string
	}{
		"passthrough": {
			source: "decode: bytes", sink: "encode: bytes",
			kafka: `key: _key, timestamp: _timestamp, headers: {tenant: _headers.tenant, __Type.Id: '_headers["t-id"]'}`,
			in: []string{
				raw("1", []byte(`{"x": 1.50}`), 5, "tenant", "a", "t-id", "t1"),
				raw("1", nil, 0, "tenant", ""), raw("2", []byte{}, 7), raw("\xff", []byte{0xff, 0}, 8),
			},
			want: []string{
				`"1" "{\"x\": 1.50}" tenant="a" __Type.Id="t1" at 5`, `"1" null tenant=""`, `"2" "" at 7`, `"\xff" "\xff\x00" at 8`,
			},
		},
		"empty is not null": {
			source: "decode: bytes", sink: "encode: bytes", kafka: "key: _key",
			in: []string{raw("", []byte{}, 0)}, want: []string{`"" ""`},
		},
		"one field as text": {
			source: "decode: json", sink: "encode: string, fields: [x]", kafka: "key: k",
			in:   []string{`{"k":1,"x":"a\"b"}`, `{"k":2,"x":12}`, `{"k":3}`},
			want: []string{`"1" "a\"b"`, `"2" "12"`, `"3" null`},
		},
		"text must be UTF-8": {
			source: "decode: bytes", sink: "encode: string", kafka: "key: _key",
			in:   []string{raw("a", []byte{0xff}, 0), raw("b", []byte("é"), 0)},
			want: []string{`"b" "é"`}, rejected: []string{"not UTF-8"},
		},
		"tombstones": {
			source: "decode: json", sink: "fields: [k]", kafka: `key: k, delete_if: op == "d", headers: {op: op}`,
			in:   []string{`{"k":1,"op":"d"}`, `{"op":"d"}`, `{"k":2,"op":"u"}`, `{"k":3}`},
			want: []string{`"1" null op="d"`, `"2" "{\"k\":2}" op="u"`, `"3" "{\"k\":3}"`}, rejected: []string{"key is null"},
		},
		"topic per record": {
			source: "decode: json", sink: "encode: string, fields: [k]", kafka: "topic_by: t",
			in:       []string{`{"k":1,"t":"a"}`, `{"k":2}`, `{"k":3,"t":"a b"}`, `{"k":4,"t":4}`, `{"k":5,"t":"b"}`, `{"k":6,"t":"a"}`},
			want:     []string{`null "1" to a`, `null "2"`, `null "5" to b`, `null "6" to a`},
			rejected: []string{`"a b" is not a valid topic name`, "4 is not a string"},
		},
		"invalid timestamps": {
			source: "decode: json, types: {at: timestamp}", sink: "encode: string, fields: [k]", kafka: "timestamp: at",
			in:   []string{`{"k":1,"at":"1969-12-31T00:00:00Z"}`, `{"k":2,"at":"1970-01-01T00:00:02Z"}`},
			want: []string{`null "2" at 2000`}, rejected: []string{"before 1970"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := kafkaRelay(tc.source, tc.sink, "topic: out, "+tc.kafka)
			if err != nil {
				t.Fatal(err)
			}
			pl, err := p.Plan()
			if err != nil {
				t.Fatal(err)
			}
			res := enginetest.Run(t, engine.Wrap(pl), enginetest.Input{"s": tc.in})
			var got []string
			for _, r := range res.Output("out", 1) {
				got = append(got, recordText(r))
			}
			if !slices.Equal(got, tc.want) {
				t.Errorf("records:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(tc.want, "\n"))
			}
			hasCause := func(r enginetest.Rejected, want string) bool { return strings.Contains(r.Cause, want) }
			if rejected := res.Rejected(); !slices.EqualFunc(rejected, tc.rejected, hasCause) {
				t.Errorf("rejected %+v, want %q", rejected, tc.rejected)
			}
		})
	}
}

func TestKafkaSinkMistakes(t *testing.T) {
	for _, tc := range []struct{ sink, kafka, want string }{
		{"encode: bytes", "topic: t", "encode: bytes writes one field, and there are 2"},
		{"encode: json", "topic: t, delete_if: n > 1", "delete_if needs a key"},
		{"encode: json", "topic: t, key: id, delete_if: n", "delete_if needs a condition"},
		{"encode: json", "topic: t, timestamp: n", "timestamp needs a timestamp"},
		{"encode: json", "topic: t, topic_by: n", "topic_by needs a string"},
		{"encode: json", "topic: t, headers: {a: nope(n)}", "nope"},
		{"encode: json", `topic: "a,b"`, `"a,b" is not a valid topic name`},
	} {
		_, err := kafkaRelay("decode: json, types: {id: string, n: int}", tc.sink, tc.kafka)
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s, %s: %v, want %q", tc.sink, tc.kafka, err, tc.want)
		}
	}
}
