package yaml_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/debezium"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/filesink"
	"github.com/tridentd/tridentd/spec"
)

const bankYAML = `
pipeline: bank
batch: {max_records: 2}
connections: {kafka: {brokers: [%q]}}
sources:
  commits: {kafka: {topics: [bank.transaction]}, decode: json}
  checking_events:
    kafka: {topics: [bank.public.checking]}
    decode: {debezium: {transactions: commits}}
    types: {id: int, balance: int}
  savings_events:
    kafka: {topics: [bank.public.savings]}
    decode: {debezium: {transactions: commits%s}}
    types: {id: int, balance: int}
states:
  checking: {latest: {from: checking_events, key: id}}
  savings: {latest: {from: savings_events, key: id}}
streams:
  money:
    from: [checking, savings]
    steps:
      - aggregate: {total: sum(balance), most: max(balance)}
sinks:
  out: {from: money, file: {dir: %q}, fields: [total, most]}
`

func bankGo(broker, out string, options ...engine.PipelineOption) *engine.Pipeline {
	type account struct {
		ID      int64 `json:"id"`
		Balance int64 `json:"balance"`
	}
	type money struct {
		Total int64 `json:"total"`
		Most  int64 `json:"most"`
	}
	p, cluster := engine.New("bank", options...), kafka.New(broker)
	engine.From(p, "commits", cluster.Topics("bank.transaction"), codec.Bytes())
	table := func(name string) engine.Updating[account] {
		events := engine.From(p, name+"_events", cluster.Topics("bank.public."+name), debezium.JSON[account]().Transactions("commits"))
		return engine.FromTable(engine.Capture(events, name, func(a account) int64 { return a.ID }, "id"))
	}
	balance := func(a account) int64 { return a.Balance }
	all := engine.GroupRows(engine.MergeRows(table("checking"), table("savings")), func(account) int64 { return 0 }, "all")
	sums := engine.AggregateRows(all, "money", engine.Sum("total", balance), engine.Max("most", balance))
	rows := engine.MapRows(engine.FromState[money](sums), func(r engine.Result[int64, money]) money { return r.Value })
	engine.To(engine.NewValues(rows), "out", filesink.JSON[money](out))
	return p
}

// bank is a broker with the topics of a database, and the directory of a pipeline that reads them.
type bank struct {
	t           *testing.T
	broker, dir string
	client      *kgo.Client
}

func newBank(t *testing.T) *bank {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1),
		kfake.SeedTopics(1, "bank.transaction", "west.transaction", "routed", "bank.public.checking", "bank.public.savings"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	b := &bank{t: t, broker: cluster.ListenAddrs()[0], dir: t.TempDir()}
	if b.client, err = kgo.NewClient(kgo.SeedBrokers(b.broker), kgo.ProducerLinger(0)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.client.Close)
	return b
}

// transfer returns the two events and the commit of transaction n, after which savings has 50+n of 100.
func transfer(n int) []*kgo.Record {
	event := func(table string, order, balance int) *kgo.Record {
		return &kgo.Record{Topic: "bank.public." + table, Value: fmt.Appendf(nil, `{"op":"u","after":{"id":1,"balance":%d},`+
			`"source":{"name":"bank","db":"d","schema":"public","table":%q,"lsn":%d},"transaction":{"id":"%d:%[3]d","total_order":%[5]d}}`,
			balance, table, 10*n+order, n, order)}
	}
	return []*kgo.Record{event("checking", 1, 50-n), event("savings", 2, 50+n), {
		Topic: "bank.transaction", Value: fmt.Appendf(nil, `{"status":"END","id":"%d:%d","data_collections":[`+
			`{"data_collection":"public.checking","event_count":1},{"data_collection":"public.audit","event_count":5},`+
			`{"data_collection":"public.savings","event_count":1}]}`, n, 10*n+9),
	}}
}

func (b *bank) yaml(settings string) *engine.Pipeline {
	return parsed(b.t, fmt.Sprintf(bankYAML, b.broker, settings, filepath.Join(b.dir, "out")))()
}

// run adds records and runs a pipeline. It returns all rows that the sink has so far.
func (b *bank) run(p *engine.Pipeline, records ...*kgo.Record) (rows []string, _ error) {
	b.t.Helper()
	if err := b.client.ProduceSync(b.t.Context(), records...).FirstErr(); err != nil {
		b.t.Fatal(err)
	}
	failed := engine.Run(b.t.Context(), p, engine.Options{DataDir: filepath.Join(b.dir, "data"), UntilCaughtUp: true})
	files, _ := filepath.Glob(filepath.Join(b.dir, "out", "*.jsonl"))
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			b.t.Fatal(err)
		}
		rows = append(rows, strings.Fields(string(text))...)
	}
	return rows, failed
}

// expect runs a pipeline, which must publish only whole transfers, up to the given one.
func (b *bank) expect(last int, p *engine.Pipeline, records ...*kgo.Record) {
	b.t.Helper()
	rows, err := b.run(p, records...)
	if err != nil || len(rows) == 0 || rows[len(rows)-1] != fmt.Sprintf(`{"total":100,"most":%d}`, 50+last) ||
		slices.ContainsFunc(rows, func(row string) bool { return !strings.HasPrefix(row, `{"total":100,`) }) {
		b.t.Fatalf("up to transfer %d: %v, error %v", last, rows, err)
	}
}

func TestSourceTransactionsAreAppliedWhole(t *testing.T) {
	for name, build := range map[string]func(*bank) *engine.Pipeline{
		"yaml": func(b *bank) *engine.Pipeline { return b.yaml("") },
		"go":   func(b *bank) *engine.Pipeline { return bankGo(b.broker, filepath.Join(b.dir, "out")) },
		// Each run's master reads the applied commits from the slots.
		"yaml on a cluster": func(b *bank) *engine.Pipeline {
			return parsed(b.t, fmt.Sprintf(bankYAML, b.broker, "", filepath.Join(b.dir, "out"))+"cluster: {slots: 2}\n")()
		},
		"go on a cluster": func(b *bank) *engine.Pipeline {
			return bankGo(b.broker, filepath.Join(b.dir, "out"),
				engine.WithLedger(engine.Ledger{In: kafka.New(b.broker).Journal()}), engine.WithCluster(engine.Cluster{Slots: 2}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, fourth, fifth := newBank(t), transfer(4), transfer(5)
			b.expect(3, build(b), slices.Concat(transfer(1), transfer(2), transfer(3), fourth[:1], fourth[2:])...)
			// The connector restarts within the third transfer, and the commit of the fifth is late.
			b.expect(4, build(b), slices.Concat(transfer(3)[1:], transfer(4), fifth[:2])...)
			b.expect(5, build(b), fifth[2])
		})
	}
}

// transferInWest is transfer for another account on another server, which uses the same transaction IDs.
func transferInWest(n int) []*kgo.Record {
	toWest := strings.NewReplacer(`"bank"`, `"west"`, `"id":1,`, `"id":2,`)
	records := transfer(n)
	for _, r := range records {
		r.Value = []byte(toWest.Replace(string(r.Value)))
	}
	records[2].Topic = "west.transaction"
	return records
}

// withCommitsIn returns the bank's pipeline with other topics of commits.
func (b *bank) withCommitsIn(topics, settings string) *engine.Pipeline {
	text := fmt.Sprintf(bankYAML, b.broker, settings, filepath.Join(b.dir, "out"))
	return parsed(b.t, strings.Replace(text, "bank.transaction", topics, 1))()
}

func TestServersWithTheSameTransactionIDs(t *testing.T) {
	t.Parallel()
	b, first, second := newBank(t), transferInWest(1), transferInWest(2)
	for i, step := range []struct {
		records []*kgo.Record
		total   string
	}{
		{slices.Concat(transfer(1), transfer(2)), "100"},
		{first[2:], "100"}, // a commit comes before any event of its server
		{first[:1], "100"},
		{slices.Concat(first[1:2], second[:1]), "200"},
		{slices.Concat(second[1:], transfer(3), transferInWest(3)[:1]), "200"},
	} {
		rows, err := b.run(b.withCommitsIn("bank.transaction, west.transaction", ""), step.records...)
		if err != nil || len(rows) == 0 || !strings.HasPrefix(rows[len(rows)-1], `{"total":`+step.total+",") {
			t.Fatalf("step %d: %v, error %v; want a total of %s", i, rows, err, step.total)
		}
	}
}

func TestCommitsOfSeveralServersInOneTopic(t *testing.T) {
	t.Parallel()
	records := func() []*kgo.Record {
		all := slices.Concat(transfer(1), transferInWest(2))
		all[2].Topic = "routed"
		all[5].Topic = "routed"
		return all
	}
	b := newBank(t)
	_, err := b.run(b.withCommitsIn("routed", ""), records()...)
	if batch.CodeOf(err) != batch.CodeConfiguration || !strings.Contains(batch.RemedyOf(err), "one_server") {
		t.Errorf("the run ends with %v", err)
	}
	b = newBank(t)
	rows, err := b.run(b.withCommitsIn("routed", ", one_server: true"), records()...)
	if err != nil || !slices.Contains(rows, `{"total":200,"most":52}`) {
		t.Errorf("with the remedy: %v, error %v", rows, err)
	}
}

func TestRemedyForIncompleteTransaction(t *testing.T) {
	t.Parallel()
	b := newBank(t)
	_, err := b.run(b.yaml(""), slices.Concat(transfer(1), transfer(2)[1:], transfer(3))...)
	if batch.CodeOf(err) != batch.CodeIncompleteTransaction || !strings.Contains(batch.RemedyOf(err), "transaction_timeout") ||
		!strings.Contains(err.Error(), "source checking_events has 0 of its 1 events for table public.checking") {
		t.Fatalf("the run ends with %v", err)
	}
	rows, err := b.run(b.yaml(", transaction_timeout: 20ms"), transfer(4)[1:]...)
	if err != nil || len(rows) == 0 || rows[len(rows)-1] != `{"total":101,"most":54}` {
		t.Errorf("with the remedy: %v, error %v", rows, err)
	}
}

func TestSettingsOfSourceTransactionsAreChecked(t *testing.T) {
	for settings, want := range map[string]string{
		"transactions: nothing":                  "there is no source nothing",
		"transactions: checking_events":          "has change events",
		"transactions: commits, flattened: true": "flattened events do not say",
		"tables: [public.checking]":              "tables needs transactions",
	} {
		text := strings.Replace(fmt.Sprintf(bankYAML, "b:9092", "", "out"), "transactions: commits", settings, 1)
		if _, err := spec.Parse("p.yaml", []byte(text), spec.Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", settings, err, want)
		}
	}
}

func TestSourceTransactionsInAvro(t *testing.T) {
	t.Parallel()
	const event = `{"type":"record","name":"Envelope","fields":[{"name":"op","type":"string"},
		{"name":"after","type":["null",{"type":"record","name":"Value","fields":[{"name":"id","type":"long"},{"name":"balance","type":"long"}]}]},
		{"name":"source","type":{"type":"record","name":"Source","fields":[{"name":"db","type":"string"},
			{"name":"schema","type":"string"},{"name":"table","type":"string"},{"name":"lsn","type":["null","long"]}]}},
		{"name":"transaction","type":["null",{"type":"record","name":"block","fields":[{"name":"id","type":"string"},{"name":"total_order","type":"long"}]}]}]}`
	const commit = `{"type":"record","name":"TransactionMetadataValue","fields":[{"name":"status","type":"string"},{"name":"id","type":"string"},
		{"name":"data_collections","type":["null",{"type":"array","items":{"type":"record","name":"collection",
			"fields":[{"name":"data_collection","type":"string"},{"name":"event_count","type":"long"}]}}]}]}`
	url, _, encode := avroWriter(t)
	inAvro := func(n int) (records []*kgo.Record) {
		for i, table := range []string{"checking", "savings"} {
			records = append(records, &kgo.Record{Topic: "bank.public." + table, Value: encode(table+"-value", event, map[string]any{
				"op": "u", "after": map[string]any{"id": int64(1), "balance": int64([]int{50 - n, 50 + n}[i])},
				"source":      map[string]any{"db": "d", "schema": "public", "table": table, "lsn": int64(10*n + i)},
				"transaction": map[string]any{"id": fmt.Sprintf("%d:%d", n, 10*n+i), "total_order": int64(i + 1)},
			})})
		}
		return append(records, &kgo.Record{Topic: "bank.transaction", Value: encode("transaction-value", commit, map[string]any{
			"status": "END", "id": fmt.Sprintf("%d:%d", n, 10*n+9), "data_collections": []any{
				map[string]any{"data_collection": "public.checking", "event_count": int64(1)},
				map[string]any{"data_collection": "public.savings", "event_count": int64(1)},
			},
		})})
	}
	b, third := newBank(t), inAvro(3)
	build := parsed(t, strings.NewReplacer(
		"{transactions: commits", "{format: avro, registry: {url: '"+url+"'}, transactions: commits",
		"decode: json", "decode: {avro: {registry: {url: '"+url+"'}}}",
	).Replace(fmt.Sprintf(bankYAML, b.broker, "", filepath.Join(b.dir, "out"))))
	b.expect(2, build(), slices.Concat(inAvro(1), inAvro(2), third[:1], third[2:])...)
	b.expect(3, build(), third[1])
}
