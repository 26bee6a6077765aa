package daemon_test

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// lastValues returns the last value of each key in a topic of one partition.
func lastValues(b *e2e.Brokers, topic string) map[string]string {
	b.T.Helper()
	end := &kgo.Record{Topic: topic, Key: []byte("end")}
	b.Send(end)
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addrs...), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		b.T.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(b.T.Context(), e2e.Patience)
	defer cancel()
	latest := map[string]string{}
	for ctx.Err() == nil {
		for r := range cl.PollFetches(ctx).RecordsAll() {
			switch {
			case r.Offset == end.Offset:
				return latest
			case r.Value == nil:
				delete(latest, string(r.Key))
			default:
				latest[string(r.Key)] = string(r.Value)
			}
		}
	}
	b.T.Fatalf("a transaction is still open in topic %s", topic)
	return nil
}

func brokersSetting(b *e2e.Brokers) string {
	return "SET connections.kafka.brokers = '" + strings.Join(b.Addrs, ",") + "';"
}

func TestTheKeyOfATopicIsCorrected(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("out", 1)
	e2e.CheckKeyCorrection(t, brokersSetting(b), "connector = 'kafka', topic = 'out'", func(_ *e2e.Job, corrected bool) {
		want := []string{"jam", "tea"}
		if corrected {
			want = []string{`{"item":"tea","shop":"north"}`}
		}
		if got := slices.Sorted(maps.Keys(lastValues(b, "out"))); !slices.Equal(got, want) {
			t.Errorf("the topic has the keys %q, want %q", got, want)
		}
	})
}

func TestTheKeyOfATableIsCorrected(t *testing.T) {
	t.Parallel()
	e2e.CheckKeyCorrection(t, "", "connector = 'sqlite', path = 'out.db', table = 't', create_table = true", func(j *e2e.Job, corrected bool) {
		if corrected {
			outDBHas(j, "SELECT item || units FROM t", "tea3")
			return
		}
		outDBHas(j, "SELECT item || units FROM t ORDER BY 1", "jam5", "tea3")
		_, remedy, _ := strings.Cut(j.ExitsWith(2, "migrate", "--rebuild", "north"), "ALTER TABLE")
		outDBHas(j, "ALTER TABLE"+remedy[:strings.LastIndexByte(remedy, ';')])
	})
}

func TestAvroGetsTheDayOfTheZone(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("out", 1)
	j := e2e.SalesJob(t, `CREATE TABLE days WITH (connector = 'kafka', topic = 'out', format = 'avro', schema = 'day.avsc') AS
		SELECT id, date_trunc('day', at) AS day, at::date AS began FROM sales WHERE id = 1;`)
	j.Replace("CREATE TABLE sales", brokersSetting(b)+" SET timezone = 'Europe/Berlin'; CREATE TABLE sales")
	j.Put("day.avsc", `{"type": "record", "name": "Day", "fields": [{"name": "id", "type": "int"},
		{"name": "day", "type": {"type": "int", "logicalType": "date"}},
		{"name": "began", "type": {"type": "long", "logicalType": "timestamp-millis"}}]}`)
	j.Run(0)
	midnight := time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC)
	want := binary.AppendVarint(nil, 1)
	want = binary.AppendVarint(want, midnight.Unix()/86400)
	want = binary.AppendVarint(want, midnight.Add(-time.Hour).UnixMilli())
	if got := lastValues(b, "out")["1"]; got != string(want) {
		t.Errorf("the record is %x, want %x", got, want)
	}
}

func TestAnEditIsRefusedIfTheTableRefusesARow(t *testing.T) {
	t.Parallel()
	j := e2e.SalesJob(t, `CREATE TABLE small WITH (connector = 'sqlite', path = 'out.db', table = 't') AS
		SELECT id, units FROM sales WHERE units < 3;`)
	outDBHas(j, "CREATE TABLE t (id INTEGER PRIMARY KEY, units INTEGER CHECK (units < 5))")
	j.Run(0)
	j.Replace("units < 3", "units > 3")
	j.Tells(j.ExitsWith(2, "migrate"), "sink small would fail", "column units")
	j.Replace("units > 3", "units = 4")
	j.Succeeds("migrate")
	outDBHas(j, "SELECT id FROM t", "1")
	j.Run(0)
	outDBHas(j, "SELECT id FROM t", "3")
}
