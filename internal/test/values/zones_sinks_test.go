package values

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/txstate"
)

// hours returns a pipeline that upserts local times into the topic "rows".
func (b broker) hours(key, options string) string {
	return b.connection() + `CREATE TABLE t (hour timestamp, shop text, PRIMARY KEY (` + key + `))
			WITH (connector = 'file', paths = '*.jsonl', format = 'json');
		CREATE TABLE o WITH (connector = 'kafka', topic = 'rows', timestamp = 'hour', headers.at = 'hour'` + options + `) AS TABLE t`
}

const tenOClock = `{"hour":"2026-03-02 10:00","shop":"Zoo"}` + "\n"

// record waits for the nth record of the topic "rows".
func (b broker) record(n int) *kgo.Record {
	client := b.client(kgo.ConsumeTopics("rows"))
	var records []*kgo.Record
	for len(records) < n {
		fetches := client.PollFetches(b.t.Context())
		check(b.t, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records[n-1]
}

func TestAKafkaSinkDoesNotMarkLocalTimesAsUTC(t *testing.T) {
	t.Parallel()
	const (
		at     = "2026-03-02T10:00:00"
		object = `{"hour":"` + at + `","shop":"Zoo"}`
		cells  = ", format = 'csv', encode_key = 'csv'"
	)
	for _, c := range []struct{ columns, options, key, value string }{
		{"hour", "", at, object},
		{"hour, shop", "", object, object},
		{"hour", cells, at, at + ",Zoo"},
		{"hour, shop", cells, at + ",Zoo", at + ",Zoo"},
	} {
		b, p := newBroker(t), newProject(t)
		p.write("1.jsonl", tenOClock)
		p.run(0, inParis+b.hours(c.columns, c.options))
		r := b.record(1)
		if string(r.Key) != c.key || string(r.Value) != c.value || string(r.Headers[0].Value) != at {
			t.Errorf("by %s%s, the record has the key %s, the value %s and the headers %s", c.columns, c.options, r.Key, r.Value, r.Headers)
		}
		if !r.Timestamp.Equal(time.Date(2026, 3, 2, 9, 0, 0, 0, time.UTC)) {
			t.Errorf("the record's timestamp is %s", r.Timestamp)
		}
	}
}

func TestLocalTimesSurviveATopic(t *testing.T) {
	t.Parallel()
	b, writer, reader := newBroker(t), newProject(t), newProject(t)
	writer.write("1.jsonl", tenOClock)
	writer.run(0, inParis+b.hours("hour", ""))
	reader.run(0, inParis+b.connection()+`CREATE TABLE t (hour timestamp, _key timestamp, _timestamp timestamp)
			WITH (connector = 'kafka', topics = 'rows', format = 'json');
		CREATE MATERIALIZED VIEW v AS SELECT hour::text AS a, _key::text AS b, _timestamp::text AS c FROM t`)
	reader.selects("TABLE v", "2026-03-02 10:00:00,2026-03-02 10:00:00,2026-03-02 10:00:00")
}

func TestAnExistingKafkaSinkKeepsItsKeys(t *testing.T) {
	t.Parallel()
	for _, options := range []string{"", ", format = 'csv', encode_key = 'csv'"} {
		b, p := newBroker(t), newProject(t)
		p.write("1.jsonl", tenOClock)
		p.run(0, b.hours("hour", options)) // in UTC, a sink writes what earlier releases wrote in any zone
		aged.Store(t, p.path("data/p"), "p", txstate.Semantics10, aged.Members{"sources": withoutZones, "timezone": "Europe/Paris"})
		p.write("2.jsonl", `{"hour":"2026-03-02 10:00","shop":"Bar"}`+"\n")
		p.run(0, inParis+b.hours("hour", options))
		if was, is := b.record(1), b.record(2); string(is.Key) != string(was.Key) || !is.Timestamp.Equal(was.Timestamp) {
			t.Errorf("the key %s at %s has become %s at %s", was.Key, was.Timestamp, is.Key, is.Timestamp)
		}
	}
}

func TestSettingATimeZoneChangesTheFormatOfKeys(t *testing.T) {
	t.Parallel()
	b, p := newBroker(t), newProject(t)
	p.write("1.jsonl", tenOClock)
	p.run(0, b.hours("hour", ""))
	expectText(t, p.run(exitStopped, inParis+b.hours("hour", "")), "the times in its keys gain or lose their Z")
}
