package daemon_test

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/pebblestate"
)

const oldWay = "keeps computing them the old way"

// predateSinkCorrections makes the stored definition look like one of d8447103.
func (j *job) predateSinkCorrections() {
	j.t.Helper()
	ctx := j.t.Context()
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: j.store(), Pipeline: j.name})
	if err != nil {
		j.t.Fatal(err)
	}
	var members map[string]json.RawMessage
	stored, _, err := db.Plan(ctx)
	if err := errors.Join(err, json.Unmarshal(stored.Definition, &members)); err != nil {
		j.t.Fatal(err)
	}
	delete(members, "sink_forms")
	stored.Definition, err = json.Marshal(members)
	if err := errors.Join(err, db.SetPlan(ctx, stored), db.Close()); err != nil {
		j.t.Fatal(err)
	}
}

// compacted returns the last value of each key in a topic of one partition.
func (b *brokers) compacted(topic string) map[string]string {
	b.t.Helper()
	end := &kgo.Record{Topic: topic, Key: []byte("end")}
	b.send(end)
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.addrs...), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		b.t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(b.t.Context(), patience)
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
	b.t.Fatalf("a transaction is still open in topic %s", topic)
	return nil
}

func (b *brokers) setting() string {
	return "SET connections.kafka.brokers = '" + strings.Join(b.addrs, ",") + "';"
}

// checkKeyCorrection takes a sink with the key of d8447103 through an edit and its migration. holds checks the keys in
// the destination: first the items jam and tea, then those of shop north without jam.
func checkKeyCorrection(t *testing.T, setting, options string, holds func(j *job, corrected bool)) {
	j := salesJob(t, setting, "CREATE TABLE north WITH ("+options+`, key = 'item') AS
		SELECT shop, item, sum(units) AS units FROM sales WHERE shop = 'north' GROUP BY shop, item;`)
	j.run(0)
	j.replace(", key = 'item'", "")
	j.predateSinkCorrections()

	j.add("CREATE MATERIALIZED VIEW ids AS SELECT id FROM sales;")
	j.succeeds("migrate")
	j.succeeds("migrate", "--rebuild", "ids")
	j.sells("2", "4,north,tea,1,2026-03-03T12:00:00Z")
	j.tells(j.run(0), oldWay, "sink-keys", "--rebuild north")
	j.succeeds("replay", "--verify", "--min-batches", "1")
	holds(j, false)

	j.succeeds("migrate", "--rebuild", "north")
	j.succeeds("migrate", "--rebuild", "north") // the old keys are still to be deleted
	j.sells("3", "2,south,jam,5,2026-03-02T15:00:00Z")
	j.lacks(j.run(0), oldWay)
	j.succeeds("replay", "--verify", "--min-batches", "1")
	holds(j, true)
}

func TestTheKeyOfATopicIsCorrected(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("out", 1)
	checkKeyCorrection(t, b.setting(), "connector = 'kafka', topic = 'out'", func(_ *job, corrected bool) {
		want := []string{"jam", "tea"}
		if corrected {
			want = []string{`{"item":"tea","shop":"north"}`}
		}
		if got := slices.Sorted(maps.Keys(b.compacted("out"))); !slices.Equal(got, want) {
			t.Errorf("the topic has the keys %q, want %q", got, want)
		}
	})
}

func TestTheKeyOfATableIsCorrected(t *testing.T) {
	t.Parallel()
	checkKeyCorrection(t, "", "connector = 'sqlite', path = 'out.db', table = 't', create_table = true", func(j *job, corrected bool) {
		if corrected {
			j.outDBHas("SELECT item || units FROM t", "tea3")
			return
		}
		j.outDBHas("SELECT item || units FROM t ORDER BY 1", "jam5", "tea3")
		_, remedy, _ := strings.Cut(j.exitsWith(2, "migrate", "--rebuild", "north"), "ALTER TABLE")
		j.outDBHas("ALTER TABLE" + remedy[:strings.LastIndexByte(remedy, ';')])
	})
}

func TestAvroGetsTheDayOfTheZone(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("out", 1)
	j := salesJob(t, `CREATE TABLE days WITH (connector = 'kafka', topic = 'out', format = 'avro', schema = 'day.avsc') AS
		SELECT id, date_trunc('day', at) AS day, at::date AS began FROM sales WHERE id = 1;`)
	j.replace("CREATE TABLE sales", b.setting()+" SET timezone = 'Europe/Berlin'; CREATE TABLE sales")
	j.put("day.avsc", `{"type": "record", "name": "Day", "fields": [{"name": "id", "type": "int"},
		{"name": "day", "type": {"type": "int", "logicalType": "date"}},
		{"name": "began", "type": {"type": "long", "logicalType": "timestamp-millis"}}]}`)
	j.run(0)
	midnight := time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC)
	want := binary.AppendVarint(nil, 1)
	want = binary.AppendVarint(want, midnight.Unix()/86400)
	want = binary.AppendVarint(want, midnight.Add(-time.Hour).UnixMilli())
	if got := b.compacted("out")["1"]; got != string(want) {
		t.Errorf("the record is %x, want %x", got, want)
	}
}

func TestAnEditIsRefusedIfTheTableRefusesARow(t *testing.T) {
	t.Parallel()
	j := salesJob(t, `CREATE TABLE small WITH (connector = 'sqlite', path = 'out.db', table = 't') AS
		SELECT id, units FROM sales WHERE units < 3;`)
	j.outDBHas("CREATE TABLE t (id INTEGER PRIMARY KEY, units INTEGER CHECK (units < 5))")
	j.run(0)
	j.replace("units < 3", "units > 3")
	j.tells(j.exitsWith(2, "migrate"), "sink small would fail", "column units")
	j.replace("units > 3", "units = 4")
	j.succeeds("migrate")
	j.outDBHas("SELECT id FROM t", "1")
	j.run(0)
	j.outDBHas("SELECT id FROM t", "3")
}
