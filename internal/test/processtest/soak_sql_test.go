//go:build realkafka && realsql

package processtest

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// The queries of the bank, which PostgreSQL answers too.
const (
	joined    = ` FROM accounts a JOIN customers c ON a.customer = c.id`
	byRegion  = `SELECT c.region, count(*) AS n, sum(a.balance) AS total` + joined + ` GROUP BY c.region`
	byAccount = `SELECT a.id, c.region, a.balance` + joined
	byOwner   = `SELECT c.id, count(*) AS n, sum(a.balance) AS total` + joined + ` GROUP BY c.id`
)

// bankSQL has the master deliver regions, and the slots the other sinks. In changes, a repeated row would remain.
const bankSQL = `SET pipeline = 'NAME';
SET connections.kafka.brokers = '${BROKERS}';
SET connections.postgres.url = 'DATABASE';
SET ledger.kafka.lease = '2s';
SET batch.interval = '200ms';
SET batch.retries.max = '1s';
SET cluster.slots = 6;
CREATE TABLE commits (status text) WITH (connector = 'kafka', topics = 'NAME-commits', format = 'json');
CREATE TABLE customers (id integer PRIMARY KEY, region integer NOT NULL)
  WITH (connector = 'kafka', topics = 'NAME-customers', format = 'debezium', transactions = 'commits');
CREATE TABLE accounts (id integer PRIMARY KEY, customer integer NOT NULL, balance integer NOT NULL)
  WITH (connector = 'kafka', topics = 'NAME-accounts', format = 'debezium', transactions = 'commits');
CREATE MATERIALIZED VIEW totals AS ` + byRegion + `;
CREATE TABLE regions WITH (connector = 'postgres', table = 'regions') AS ` + byRegion + `;
CREATE TABLE placed WITH (connector = 'postgres', table = 'placed', delivered_by = 'slots') AS ` + byAccount + `;
CREATE TABLE changes WITH (connector = 'postgres', table = 'changes', changes.op = 'op', delivered_by = 'slots') AS ` + byAccount + `;
CREATE TABLE owners WITH (connector = 'kafka', topic = 'NAME-owners', format = 'json', delivered_by = 'slots') AS ` + byOwner + `;
`

const bankTables = `CREATE TABLE customers (id integer PRIMARY KEY, region integer);
CREATE TABLE accounts (id integer PRIMARY KEY, customer integer, balance integer);
CREATE TABLE regions (region integer PRIMARY KEY, n bigint, total bigint);
CREATE TABLE placed (id integer PRIMARY KEY, region integer, balance integer);
CREATE TABLE changes (op text, id integer, region integer, balance integer)`

const bankCustomers, bankAccounts, bankRegions, firstBalance = 40, 200, 5, 100

// bank changes the tables in PostgreSQL, and publishes each transaction as Debezium would.
type bank struct {
	*cluster
	db           *pgx.Conn
	transactions int
}

// change is a statement that changes one row of a table.
type change struct{ table, op, statement string }

func update(table, set string, id int) change {
	return change{table, "u", fmt.Sprintf("UPDATE %s SET %s WHERE id = %d", table, set, id)}
}

func (b *bank) commit(ctx context.Context, changes ...change) error {
	b.transactions++
	var records []*kgo.Record
	counts := map[string]int{}
	for i, c := range changes {
		var id int32
		var row string
		if err := b.db.QueryRow(ctx, c.statement+" RETURNING id, to_json("+c.table+")::text").Scan(&id, &row); err != nil {
			return err
		}
		image := map[bool]string{false: "after", true: "before"}[c.op == "d"]
		counts[c.table]++
		records = append(records, &kgo.Record{Topic: b.topic(c.table), Partition: id % partitions, Value: fmt.Appendf(nil,
			`{"op":%q,%q:%s,"source":{"db":"d","schema":"public","table":%q,"lsn":%d},"transaction":{"id":"%d:%[5]d","total_order":%[7]d}}`,
			c.op, image, row, c.table, 1000*b.transactions+i, b.transactions, i+1)})
	}
	var collections []string
	for table, n := range counts {
		collections = append(collections, fmt.Sprintf(`{"data_collection":"public.%s","event_count":%d}`, table, n))
	}
	return b.client.ProduceSync(ctx, append(records, &kgo.Record{Topic: b.topic("commits"), Value: fmt.Appendf(nil,
		`{"status":"END","id":"%d:%d","data_collections":[%s]}`, b.transactions, 1000*b.transactions+999, strings.Join(collections, ","),
	)})...).FirstErr()
}

// startLoad opens the accounts, and then commits about 20 transactions a second until finish. None changes the total.
func (b *bank) startLoad() (finish func()) {
	ctx, rng := b.t.Context(), rand.New(rand.NewPCG(3, 4))
	var opening []change
	for id := range bankCustomers {
		opening = append(opening, change{"customers", "c", fmt.Sprintf("INSERT INTO customers VALUES (%d, %d)", id, id%bankRegions)})
	}
	accounts := make([]int, bankAccounts)
	for id := range accounts {
		accounts[id] = id
		opening = append(opening, change{"accounts", "c", fmt.Sprintf("INSERT INTO accounts VALUES (%d, %d, %d)", id, id%bankCustomers, firstBalance)})
	}
	b.must(b.commit(ctx, opening...))
	next := func() []change {
		i, amount := rng.IntN(bankAccounts), 1+rng.IntN(50)
		if rng.IntN(4) == 0 { // a new account takes over an old one's balance, and a customer moves
			old := accounts[i]
			accounts[i] += bankAccounts
			return []change{
				{"accounts", "c", fmt.Sprintf("INSERT INTO accounts SELECT %d, %d, balance FROM accounts WHERE id = %d", accounts[i], rng.IntN(bankCustomers), old)},
				update("customers", fmt.Sprint("region = ", rng.IntN(bankRegions)), rng.IntN(bankCustomers)),
				{"accounts", "d", fmt.Sprint("DELETE FROM accounts WHERE id = ", old)},
			}
		}
		return []change{
			update("accounts", fmt.Sprint("balance = balance - ", amount), accounts[i]),
			update("accounts", fmt.Sprint("balance = balance + ", amount), accounts[rng.IntN(bankAccounts)]),
		}
	}
	stop, done := make(chan struct{}), make(chan error, 1)
	go func() {
		var err error
		for tick := time.Tick(50 * time.Millisecond); err == nil; {
			select {
			case <-tick:
				err = b.commit(ctx, next()...)
			case <-stop:
				done <- nil
				return
			}
		}
		done <- err
	}()
	return func() {
		close(stop)
		b.must(<-done)
	}
}

// answer returns PostgreSQL's rows for a query of a key, a count and a total.
func (b *bank) answer(query string) map[int64]sum {
	all := map[int64]sum{}
	var key int64
	var s sum
	rows, _ := b.db.Query(b.t.Context(), query)
	_, err := pgx.ForEachRow(rows, []any{&key, &s.n, &s.total}, func() error {
		all[key] = s
		return nil
	})
	b.must(err)
	return all
}

// checkTable fails unless two queries have the same rows.
func (b *bank) checkTable(got, want string) (err error) {
	var differences string
	b.must(b.db.QueryRow(b.t.Context(), fmt.Sprintf(`SELECT coalesce(json_agg(d)::text, '') FROM
(((%[1]s) EXCEPT ALL (%[2]s)) UNION ALL ((%[2]s) EXCEPT ALL (%[1]s))) d`, got, want)).Scan(&differences))
	if differences != "" {
		err = fmt.Errorf("%s differs in %s", got, differences)
	}
	return err
}

// owners returns the latest row of each key in the topic of that sink, and fails if a record is there twice. A key can
// return to an earlier value, but not within one batch, whose timestamp its records have.
func (b *bank) owners() map[int64]sum {
	topic, all := b.topic("owners"), map[int64]sum{}
	consumer, err := kgo.NewClient(kgo.SeedBrokers(b.kafka.Brokers()...), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	b.must(err)
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(b.t.Context(), patience)
	defer cancel()
	b.must(b.client.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr()) // marks the end
	offsets := map[string]int64{}
	for ; ; b.must(ctx.Err()) {
		for r := range consumer.PollFetches(ctx).RecordsAll() {
			var key int64
			var row struct{ N, Total int64 }
			if r.Key == nil {
				return all
			}
			record := fmt.Sprintf("key %s, value %q, timestamp %d", r.Key, r.Value, r.Timestamp.UnixMilli())
			if first, seen := offsets[record]; seen {
				b.t.Fatalf("%s repeats offset %d at offset %d: %s", topic, first, r.Offset, record)
			}
			offsets[record] = r.Offset
			b.must(json.Unmarshal(r.Key, &key))
			delete(all, key)
			if r.Value != nil {
				b.must(json.Unmarshal(r.Value, &row))
				all[key] = sum{row.N, row.Total}
			}
		}
	}
}

func TestSoakOfAnUpdatingQuery(t *testing.T) {
	if !testenv.Full() {
		t.Skipf("it takes %s; set %s=1", *soakLength, testenv.FullVar)
	}
	k, url := soakBrokers(t), testenv.Postgres(t).Database(t)
	tr := &trial{rng: rand.New(rand.NewPCG(1, 2)), faults: map[string]int{}, cluster: newCluster(t, k, 6, 2*time.Second, "")}
	tr.file = filepath.Join(t.TempDir(), "bank.sql")
	tr.must(os.WriteFile(tr.file, []byte(strings.NewReplacer("NAME", tr.name, "DATABASE", url).Replace(bankSQL)), 0o644))
	for name, n := range map[string]int32{"commits": 1, "customers": partitions, "accounts": partitions, "owners": 1} {
		k.TopicNamed(t, tr.topic(name), n, nil)
	}
	db, err := pgx.Connect(t.Context(), url)
	tr.must(err)
	defer db.Close(context.WithoutCancel(t.Context()))
	_, err = db.Exec(t.Context(), bankTables)
	tr.must(err)
	b := &bank{cluster: tr.cluster, db: db}
	finish := b.startLoad()
	tr.scale(1)
	tr.scale(4)
	tr.soak(firstBrokerKill, func(*worker) {})
	tr.scale(2)
	finish()

	for _, a := range tr.answers {
		var all sum
		for _, s := range a.byUser {
			all = sum{all.n + s.n, all.total + s.total}
		}
		if all != (sum{bankAccounts, bankAccounts * firstBalance}) {
			t.Errorf("txid %d shows part of a source transaction: %v", a.txid, a.byUser)
		}
	}
	// The last transactions may cancel out in the view, but not in the accounts.
	tr.await("the last transaction", func() error { return b.checkTable("TABLE placed", byAccount) })
	want := b.answer(byRegion)
	for _, w := range tr.workers {
		tr.await("the view through "+w.name, func() error {
			if got := tr.query(w, 1); !maps.Equal(got.byUser, want) {
				return fmt.Errorf("it holds %v, want %v", got.byUser, want)
			}
			return nil
		})
	}
	tr.awaitIdle()
	tr.stop(tr.workers...)
	const changed = "SELECT id, region, balance FROM changes WHERE op = "
	tr.must(b.checkTable("TABLE placed", byAccount))
	tr.must(b.checkTable("TABLE regions", byRegion))
	tr.must(b.checkTable(changed+"'insert'", changed+"'delete' UNION ALL "+byAccount))
	if got, want := b.owners(), b.answer(byOwner); !maps.Equal(got, want) {
		t.Errorf("the topic ends with %v, want %v", got, want)
	}
	out := tr.command("replay", "--verify")
	if !strings.Contains(out, "final state equal") {
		t.Errorf("replay --verify prints:\n%s", out)
	}
	t.Logf("%d transactions, %d queries, faults: %v\n%s", b.transactions, len(tr.answers), tr.faults, out)
}
