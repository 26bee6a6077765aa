package remedies

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
)

const feesInSQL = `
CREATE TABLE sales (k text, at timestamptz) WITH (connector = 'file', paths = 'in.jsonl', format = 'json', event_time = 'at');
CREATE TABLE fees (k text PRIMARY KEY, fee int, at timestamptz)
  WITH (connector = 'file', paths = 'fees.jsonl', format = 'json', event_time = 'at', history = '1d');
CREATE MATERIALIZED VIEW totals AS
  SELECT s.k, sum(f.fee) AS n FROM sales s JOIN fees FOR SYSTEM_TIME AS OF s.at f USING (k) GROUP BY s.k;`

// feesFrom returns a version of the key a for each hour. Its fee is that hour.
func feesFrom(hours ...int) (lines string) {
	for _, hour := range hours {
		lines += fmt.Sprintf(`{"k":"a","fee":%d,"at":"2026-03-02T%02d:00:00Z"}`+"\n", hour, hour)
	}
	return lines
}

func TestRemedyForBadRecordThatIsALateVersion(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", feesInSQL)
	p.write("in.jsonl", salesAt("09:30:00"))
	p.write("fees.jsonl", feesFrom(8, 10))
	p.continuesWith("a,8")
	p.write("fees.jsonl", feesFrom(8, 10, 9, 12))
	stop := p.run().fails(batch.CodeBadRecord).says("fees.jsonl").says("line 3").says("lateness to 1h").says("earlier lookups")
	p.edit("history = '1d'", "history = '1d', lateness = '1h'")
	p.continuesWith("a,8")
	stop.follow("migrate").succeeds()
	p.continuesWith("a,9")
}

func TestAnUnsortedFileOfVersionsIsLoaded(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.sql", "SET batch.max_records = 1;"+feesInSQL)
	p.write("in.jsonl", salesAt("09:30:00"))
	p.write("fees.jsonl", feesFrom(12, 8, 10, 9))
	p.continuesWith("a,9")
}

func TestAnUnsortedTopicOfVersionsIsLoaded(t *testing.T) {
	t.Parallel()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "fees"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	p := kafkaProject{project: newProject(t, "p.sql", "SET batch.max_records = 1;"+feesInSQL), broker: cluster.ListenAddrs()[0]}
	p.edit("connector = 'file', paths = 'fees.jsonl'", "connector = 'kafka', topics = 'fees', brokers = '"+p.broker+"'")
	client := p.client()
	send := func(hours ...int) {
		for line := range strings.Lines(feesFrom(hours...)) {
			p.check(client.ProduceSync(t.Context(), &kgo.Record{Topic: "fees", Key: []byte("a"), Value: []byte(line)}).FirstErr())
		}
	}
	p.write("in.jsonl", salesAt("09:30:00"))
	send(12, 8, 10, 9)
	p.continuesWith("a,9")
	send(7)
	p.run().fails(batch.CodeBadRecord).says("lateness to 5h")
}

func TestALateChangeEventStopsUnlessItRepeatsAVersion(t *testing.T) {
	t.Parallel()
	updates := func(hours ...int) (lines string) {
		for row := range strings.Lines(feesFrom(hours...)) {
			lines += `{"op":"u","after":` + strings.TrimSpace(row) + "}\n"
		}
		return lines
	}
	p := newProject(t, "p.sql", feesInSQL)
	p.edit("'fees.jsonl', format = 'json'", "'fees.jsonl', format = 'debezium'")
	p.write("in.jsonl", salesAt("09:30:00"))
	p.write("fees.jsonl", updates(8, 10))
	p.continuesWith("a,8")
	p.write("fees.jsonl", updates(8, 10, 8))
	p.continuesWith("a,8")
	p.write("fees.jsonl", updates(8, 10, 8, 9))
	p.run().fails(batch.CodeBadRecord).says("lateness to 1h")
}

func TestALateVersionStopsAPipelineInGo(t *testing.T) {
	t.Parallel()
	type row struct {
		K   string
		Fee int64
		At  time.Time
	}
	p := projectInGo(t)
	pipeline := p.rewrite()
	from := func(name string) engine.Stream[row] {
		rows := engine.From(pipeline, name, file.Paths(p.path(name+".jsonl")), codec.JSON[row]())
		return rows.EventTime(func(r row) time.Time { return r.At }, engine.UnsetLateness)
	}
	key := func(r row) string { return r.K }
	table := engine.Latest(from("fees"), "fee", key).History(24 * time.Hour)
	found := engine.LookupAsOf(from("sales"), table, "found", key, func(_ row, version *row) row { return *version })
	engine.Aggregate(engine.GroupBy(found, key, "k"), "totals", agg.SumOf("n", func(r row) int64 { return r.Fee }))
	p.write("sales.jsonl", feesFrom(9))
	p.write("fees.jsonl", feesFrom(8, 10))
	p.continuesWith("a,8")
	p.write("fees.jsonl", feesFrom(8, 10, 9))
	p.run().fails(batch.CodeBadRecord).says("line 3").says("earlier lookups")
}

func TestRemedyForPlanChangedByAnAddedHistory(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.yaml", `
pipeline: p
sources:
  sales: {file: {paths: [in.jsonl]}, decode: json, types: {k: string, at: timestamp}, time: {field: at}}
  fees: {file: {paths: [fees.jsonl]}, decode: json, types: {k: string, fee: int, at: timestamp}, time: {field: at}}
states:
  current: {latest: {from: fees, key: k}}
streams:
  totals:
    from: sales
    steps:
      - lookup: {state: current, key: k, as: f}
      - group_by: [k]
      - aggregate: {n: sum(f.fee)}`)
	p.write("in.jsonl", "")
	p.write("fees.jsonl", feesFrom(8, 10))
	p.run().succeeds()
	p.edit("key: k}}", "key: k, history: 1d}}")
	p.edit("as: f}", "as: f, as_of: at}")
	refusal := p.command("migrate", "--accept").fails(batch.CodePlanChanged).says("would not find its stored rows")
	refusal.follow("migrate").succeeds()
	p.write("in.jsonl", salesAt("09:30:00"))
	p.continuesWith("a,8")
}
