//go:build realkafka && realsql

package processtest

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// dataset is the input and the output of one pipeline. PostgreSQL has the rows of all tables, and answers the queries.
type dataset struct {
	t      *testing.T
	name   string // of the pipeline and its schema, and the prefix of its topics
	url    string // with that schema as its search path
	db     *pgx.Conn
	kafka  *testenv.KafkaServer
	client *kgo.Client

	tables       map[string]transport
	destinations map[string]*destination // by sink
	events       int                     // published so far
	changes      []rowChange             // of all tables, in the order of their transactions
}

// A transport is the way in which the rows of a table reach the pipeline.
type transport int

const (
	replication transport = iota
	changeEvents
	appendedEvents // the table is a stream
)

const tablePartitions = 2

func newDataset(t *testing.T, kafka *testenv.KafkaServer, database string) *dataset {
	return newDatasetIn(t, kafka, database, "")
}

// newDatasetIn puts the tables into a given schema. By default they get one that is named after the pipeline.
func newDatasetIn(t *testing.T, kafka *testenv.KafkaServer, database, schema string) *dataset {
	d := &dataset{
		t: t, name: strings.ReplaceAll(testenv.Unique("edits"), "-", "_"), kafka: kafka,
		tables: map[string]transport{}, destinations: map[string]*destination{},
	}
	u, err := url.Parse(database)
	d.must(err)
	parameters := u.Query()
	schema = cmp.Or(schema, d.name)
	parameters.Set("search_path", schema)
	u.RawQuery = parameters.Encode()
	d.url = u.String()
	d.db, err = pgx.Connect(t.Context(), d.url)
	d.must(err)
	d.client, err = kgo.NewClient(kgo.SeedBrokers(kafka.Brokers()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	d.must(err)
	t.Cleanup(d.close)
	d.exec("SET jit = off; CREATE SCHEMA IF NOT EXISTS " + schema)
	return d
}

// close removes what the pipeline has created on the servers. Its processes have ended.
func (d *dataset) close() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	defer d.client.Close()
	defer d.db.Close(ctx)
	prefix := "tridentd." + d.name
	_, err := kadm.NewClient(d.client).DeleteTopics(ctx, prefix+".journal", prefix+".slots-2", prefix+".exchange-2")
	d.must(err)
	const slots = " FROM pg_replication_slots WHERE starts_with(slot_name, $1)"
	for active := true; active; time.Sleep(20 * time.Millisecond) { // until the server has noticed their end
		d.must(d.db.QueryRow(ctx, "SELECT count(*) > 0"+slots+" AND active", d.name+"_").Scan(&active))
	}
	_, err = d.db.Exec(ctx, "SELECT pg_drop_replication_slot(slot_name)"+slots, d.name+"_")
	d.must(err)
}

func (d *dataset) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *dataset) exec(text string) {
	d.t.Helper()
	_, err := d.db.Exec(d.t.Context(), text)
	d.must(err)
}

func (d *dataset) topic(name string) string { return d.name + "-" + name }

func (d *dataset) createTable(name string, by transport) {
	d.tables[name] = by
	d.exec("CREATE TABLE " + name + " (id bigint PRIMARY KEY, k bigint NOT NULL, v bigint, w bigint)")
	if by != replication {
		d.kafka.TopicNamed(d.t, d.topic(name), tablePartitions, nil)
	}
}

// declaration returns the statement with which a pipeline reads a table.
func (d *dataset) declaration(name string) statement {
	st := statement{kind: tableStatement, name: name, keyed: d.tables[name] != appendedEvents}
	switch d.tables[name] {
	case replication:
		st.options = fmt.Sprintf("connector = 'postgres', table = '%s.%s'", d.name, name)
	case changeEvents:
		st.options = fmt.Sprintf("connector = 'kafka', topics = '%s', format = 'debezium'", d.topic(name))
	case appendedEvents:
		st.options = fmt.Sprintf("connector = 'kafka', topics = '%s', format = 'json'", d.topic(name))
	}
	return st
}

// write inserts, updates or deletes n rows of a table, and publishes those changes.
func (d *dataset) write(rng *rand.Rand, table string, n int) {
	ctx := d.t.Context()
	tx, err := d.db.Begin(ctx)
	d.must(err)
	var records []*kgo.Record
	for range n {
		id, op, row := d.changeRow(rng, table)
		d.changes = append(d.changes, rowChange{table: table, id: id, row: row, deletes: op == "d"})
		if d.tables[table] == changeEvents {
			image := "after"
			if op == "d" {
				image = "before"
			}
			d.events++
			row = fmt.Sprintf(`{"op":%q,%q:%s,"source":{"db":"d","schema":"public","table":%q,"lsn":%d}}`, op, image, row, table, d.events)
		}
		records = append(records, &kgo.Record{Topic: d.topic(table), Partition: int32(id % tablePartitions), Value: []byte(row)})
	}
	d.must(tx.Commit(ctx))
	d.changes[len(d.changes)-1].commits = true
	if d.tables[table] != replication {
		d.must(d.client.ProduceSync(ctx, records...).FirstErr())
	}
}

// changeRow returns the key of the row that it has changed, Debezium's letter for the change, and the row as JSON.
func (d *dataset) changeRow(rng *rand.Rand, table string) (id int, op, row string) {
	ctx := d.t.Context()
	var ids []int
	d.must(d.db.QueryRow(ctx, "SELECT array_agg(id) FROM "+table).Scan(&ids))
	id = rng.IntN(10)
	if d.tables[table] == appendedEvents {
		id = len(ids)
	}
	values := fmt.Sprintf("%d, nullif(%d, 0), %d", rng.IntN(4), rng.IntN(8), rng.IntN(8))
	var text string
	switch {
	case !slices.Contains(ids, id):
		op = "c"
		text = fmt.Sprintf("INSERT INTO %s VALUES (%d, %s)", table, id, values)
	case rng.IntN(3) == 0:
		op = "d"
		text = fmt.Sprintf("DELETE FROM %s WHERE id = %d", table, id)
	default:
		op = "u"
		text = fmt.Sprintf("UPDATE %s SET (k, v, w) = (%s) WHERE id = %d", table, values, id)
	}
	d.must(d.db.QueryRow(ctx, text+" RETURNING to_json("+table+")::text", pgx.QueryExecModeSimpleProtocol).Scan(&row))
	return id, op, row
}

// rowsOf returns the result of a query, sorted. The values of a row are separated by commas, and null is empty.
func rowsOf(ctx context.Context, conn *pgx.Conn, query string) ([]string, error) {
	results, err := conn.PgConn().Exec(ctx, query).ReadAll()
	if err != nil {
		return nil, err
	}
	var rows []string
	for _, values := range results[0].Rows {
		rows = append(rows, string(bytes.Join(values, []byte(","))))
	}
	slices.Sort(rows)
	return rows, nil
}

func (d *dataset) rows(query string) []string {
	d.t.Helper()
	rows, err := rowsOf(d.t.Context(), d.db, query)
	d.must(err)
	return rows
}

// destination is what a sink writes to.
type destination struct {
	options string // of the sink
	// read returns the current rows as rowsOf does, and all rows that the destination is known to have had.
	read    func() (current, ever []string)
	checked bool // after an earlier step

	truths    []string // the rows that the sink's queries have had after any transaction
	unordered bool     // one of them has read Kafka, so its input can have been in other states too
}

var destinationKinds = []func(d *dataset, name string) *destination{
	(*dataset).upsertTable, (*dataset).changeTable, (*dataset).upsertTopic,
}

func (d *dataset) upsertTable(name string) *destination {
	d.exec("CREATE TABLE " + name + " (id bigint PRIMARY KEY, k bigint, v bigint)")
	return &destination{
		options: fmt.Sprintf("connector = 'postgres', table = '%s', key = 'id'", name),
		read: func() (current, ever []string) {
			current = d.rows("TABLE " + name)
			return current, current
		},
	}
}

// changeTable gets each insert and delete as a row, so it also shows one that is repeated.
func (d *dataset) changeTable(name string) *destination {
	d.exec("CREATE TABLE " + name + " (op text, id bigint, k bigint, v bigint)")
	const copies = "sum(CASE op WHEN 'insert' THEN 1 ELSE -1 END)"
	return &destination{
		options: fmt.Sprintf("connector = 'postgres', table = '%s', changes.op = 'op'", name),
		read: func() (current, ever []string) {
			current = d.rows(fmt.Sprintf(
				"SELECT id, k, concat(v, ' times ' || nullif(%s, 1)) FROM %s GROUP BY id, k, v HAVING %[1]s <> 0", copies, name))
			return current, d.rows("SELECT id, k, v FROM " + name)
		},
	}
}

func (d *dataset) upsertTopic(name string) *destination {
	topic := d.topic(name)
	d.kafka.TopicNamed(d.t, topic, 1, nil)
	consumer, err := kgo.NewClient(
		kgo.SeedBrokers(d.kafka.Brokers()...), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	d.must(err)
	d.t.Cleanup(consumer.Close)
	latest := map[string]string{}
	var written []string
	read := func() (current, ever []string) {
		ctx, cancel := context.WithTimeout(d.t.Context(), patience)
		defer cancel()
		d.must(d.client.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr()) // marks the end
		for ended := false; !ended; d.must(ctx.Err()) {
			for r := range consumer.PollFetches(ctx).RecordsAll() {
				switch {
				case r.Key == nil && r.Value == nil:
					ended = true
				case r.Value == nil:
					delete(latest, string(r.Key))
				default:
					var row struct{ ID, K, V json.Number }
					d.must(json.Unmarshal(r.Value, &row))
					text := fmt.Sprintf("%s,%s,%s", row.ID, row.K, row.V)
					latest[string(r.Key)] = text
					written = append(written, text)
				}
			}
		}
		return slices.Sorted(maps.Values(latest)), written
	}
	return &destination{options: fmt.Sprintf("connector = 'kafka', topic = '%s', format = 'json', key = 'id'", topic), read: read}
}
