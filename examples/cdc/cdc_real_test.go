//go:build realsql

package main

import (
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// frontEndVar makes the test binary act as tridentd ("yaml", "sql") or as this program ("go").
const frontEndVar = "CDC_FRONT_END"

func TestMain(m *testing.M) {
	switch os.Getenv(frontEndVar) {
	case "yaml", "sql":
		daemon.Main()
	case "go":
		main()
	}
	os.Exit(m.Run())
}

// process is a command that the test kills and restarts.
type process struct {
	t    *testing.T
	name string
	args []string
	env  []string
	log  string

	cmd    *exec.Cmd
	exited chan struct{}
}

func start(t *testing.T, name string, env []string, args ...string) *process {
	p := &process{t: t, name: name, args: args, env: env, log: filepath.Join(t.TempDir(), "log")}
	p.restart()
	t.Cleanup(p.kill)
	return p
}

// startDebezium runs the connector. It first fetches the jars, which can take longer than the tests wait for an event.
func startDebezium(t *testing.T, args ...string) *process {
	const script = "../../scripts/servers/debezium.sh"
	if out, err := exec.CommandContext(t.Context(), script, "prepare").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return start(t, "Debezium", []string{"TRIDENTD_QUICK_JVM=1"}, append([]string{script, "run", "--dir", t.TempDir()}, args...)...)
}

func (p *process) kill() {
	if p.cmd != nil {
		p.cmd.Process.Kill()
		<-p.exited
	}
}

func (p *process) restart() {
	p.check()
	p.kill()
	log, err := os.Create(p.log)
	if err != nil {
		p.t.Fatal(err)
	}
	defer log.Close()
	cmd, exited := exec.Command(p.args[0], p.args[1:]...), make(chan struct{})
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), p.env...), log, log
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	go func() { cmd.Wait(); close(exited) }()
	p.cmd, p.exited = cmd, exited
}

// check fails the test if the process has exited without being killed.
func (p *process) check() {
	select {
	case <-p.exited:
		log, _ := os.ReadFile(p.log)
		p.t.Fatalf("%s has exited:\n%s", p.name, log[max(0, len(log)-4000):])
	default:
	}
}

type database struct {
	*sql.DB
	t   *testing.T
	url string
}

func newDatabase(t *testing.T, server *testenv.PostgresServer) database {
	schema, err := os.ReadFile("schema.sql")
	if err != nil {
		t.Fatal(err)
	}
	d := database{t: t, url: server.Database(t)}
	if d.DB, err = sql.Open("pgx", d.url); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	d.exec(string(schema))
	return d
}

func (d database) exec(statement string) {
	d.t.Helper()
	if _, err := d.ExecContext(d.t.Context(), statement); err != nil {
		d.t.Fatalf("%s: %v", statement, err)
	}
}

func (d database) text(query string) (text string) {
	d.t.Helper()
	if err := d.QueryRowContext(d.t.Context(), query).Scan(&text); err != nil {
		d.t.Fatalf("%s: %v", query, err)
	}
	return text
}

func (d database) rows(table string) string {
	return d.text("SELECT coalesce(string_agg(r::text, E'\\n' ORDER BY country), '') FROM " + table + " r")
}

// randomChange returns a statement. Long notes are stored out of line, so updates that keep them do not log them.
func randomChange(r *rand.Rand) string {
	order, other, customer, country := r.IntN(60), r.IntN(60), r.IntN(12), fmt.Sprint("C", r.IntN(6))
	amount, note := fmt.Sprintf("%d / 100.0", r.IntN(20000)-5000), fmt.Sprintf("repeat('x', %d)", 3000+r.IntN(999))
	switch n := r.IntN(100); {
	case n < 30:
		return fmt.Sprintf("INSERT INTO orders VALUES (%d, %d, %s, clock_timestamp(), %s) ON CONFLICT DO NOTHING",
			order, customer, amount, []string{note, note, "'short'", "NULL"}[n%4])
	case n < 45:
		return fmt.Sprintf("UPDATE orders SET amount = %s, customer_id = %d WHERE id %% 20 = %d", amount, customer, order%20)
	case n < 50:
		return fmt.Sprintf("UPDATE orders SET note = %s WHERE id = %d", note, order)
	case n < 70:
		return fmt.Sprintf("UPDATE orders SET id = %d WHERE id = %d AND NOT EXISTS (SELECT FROM orders WHERE id = %[1]d)",
			other, order)
	case n < 78:
		return fmt.Sprintf("DELETE FROM orders WHERE id = %d", order)
	case n < 82:
		return fmt.Sprintf("UPDATE customers SET country = '%s' WHERE id = %d", country, customer)
	case n < 92:
		return fmt.Sprintf("INSERT INTO customers SELECT %d, '%s' WHERE NOT EXISTS (SELECT FROM customers WHERE id = %[1]d)",
			customer, country)
	case n < 96: // the key is deferrable, so rows share a key until the statement ends
		return "UPDATE customers SET id = (id + 1) % 12 WHERE id < 12"
	default:
		return fmt.Sprintf("DELETE FROM customers WHERE id = %d", customer)
	}
}

// change runs random transactions in each of four concurrent sessions. They contend for the same keys.
func (d database) change(r *rand.Rand, transactions int) {
	const uniqueViolation, deadlock = "23505", "40P01"
	var writers sync.WaitGroup
	for range 4 {
		own := rand.New(rand.NewPCG(r.Uint64(), 0))
		writers.Go(func() {
			for range transactions {
				statements := randomChange(own) + ";" + randomChange(own) + ";" + randomChange(own)
				_, err := d.ExecContext(d.t.Context(), statements)
				if e, ok := errors.AsType[*pgconn.PgError](err); ok && (e.Code == uniqueViolation || e.Code == deadlock) {
					continue // another session has won
				} else if err != nil {
					d.t.Errorf("%s: %v", statements, err)
				}
			}
		})
	}
	writers.Wait()
}

// reuseKey makes an insert wait for the transaction that deletes its key. The insert has the lower LSN and the later
// commit, often in the same millisecond.
func (d database) reuseKey(id int) {
	ctx, insert := d.t.Context(), fmt.Sprintf("INSERT INTO orders VALUES (%d, 100, %%d)", id)
	d.exec(fmt.Sprintf(insert, 1))
	tx, err := d.BeginTx(ctx, nil)
	if err != nil {
		d.t.Fatal(err)
	}
	defer tx.Rollback()
	if _, err := tx.ExecContext(ctx, "UPDATE orders SET amount = 2 WHERE id = $1", id); err != nil {
		d.t.Fatal(err)
	}
	inserted := make(chan error, 1)
	go func() {
		_, err := d.ExecContext(ctx, fmt.Sprintf(insert, 3))
		inserted <- err
	}()
	for d.text("SELECT count(*) FROM pg_locks WHERE locktype = 'transactionid' AND NOT granted") == "0" && len(inserted) == 0 {
		time.Sleep(time.Millisecond)
	}
	_, err = tx.ExecContext(ctx, "DELETE FROM orders WHERE id = $1", id)
	if err := errors.Join(err, tx.Commit(), <-inserted); err != nil {
		d.t.Fatal(err)
	}
}

// requestSnapshot asks Debezium for an incremental snapshot of the orders.
func (d database) requestSnapshot() {
	d.exec(`INSERT INTO signals VALUES (gen_random_uuid(), 'execute-snapshot', '{"data-collections": ["public.orders"]}')`)
}

func TestRevenueFollowsTheDatabase(t *testing.T) {
	if !testenv.Full() {
		t.Skipf("it starts Debezium; set %s=1", testenv.FullVar)
	}
	seed := testenv.Seeds(t, 1)[0]
	r := rand.New(rand.NewPCG(seed, 0))
	kafka := testenv.Kafka(t)
	postgres := testenv.OwnPostgres(t, testenv.Set("wal_level", "logical"),
		testenv.Set("synchronous_commit", "off"), testenv.Set("deadlock_timeout", "20ms"))
	prefix := testenv.Unique("shop")
	for _, table := range []string{"customers", "orders", "signals"} {
		kafka.TopicNamed(t, prefix+".public."+table, 3, nil)
	}
	source := newDatabase(t, postgres)
	source.exec(`ALTER TABLE orders ALTER note SET STORAGE EXTERNAL;
		ALTER TABLE customers DROP CONSTRAINT customers_pkey, ADD PRIMARY KEY (id) DEFERRABLE, REPLICA IDENTITY FULL;
		CREATE TABLE signals (id varchar(64) PRIMARY KEY, type varchar(32) NOT NULL, data varchar(2048))`)
	source.change(r, 8) // for the initial snapshot

	_, port, _ := strings.Cut(postgres.Addr(t), ":")
	debezium := startDebezium(t, "--kafka", kafka.Addr,
		"--set", "database.port="+port, "--set", "database.dbname="+source.text("SELECT current_database()"),
		"--set", "table.include.list=public.customers,public.orders,public.signals",
		"--set", "signal.data.collection=public.signals", "--set", "topic.prefix="+prefix, "debezium.properties")
	processes, targets := []*process{debezium}, map[string]database{}
	for name, args := range map[string][]string{"yaml": {"revenue.yaml"}, "sql": {"revenue.sql"}, "go": nil} {
		targets[name] = newDatabase(t, postgres)
		env := []string{
			frontEndVar + "=" + name, "KAFKA_BROKERS=" + kafka.Addr, "TOPIC_PREFIX=" + prefix,
			"DATABASE_URL=" + targets[name].url,
		}
		args = append([]string{os.Args[0], "run", "--data", t.TempDir(), "--listen", "off"}, args...)
		processes = append(processes, start(t, name, env, args...))
	}
	await := func(pending func() string) {
		t.Helper()
		for deadline := time.Now().Add(5 * time.Minute); pending() != ""; time.Sleep(10 * time.Millisecond) {
			for _, p := range processes {
				p.check()
			}
			if time.Now().After(deadline) {
				t.Fatal(pending())
			}
		}
	}
	awaitEqual := func() {
		t.Helper()
		want := source.rows("revenue_query")
		await(func() string {
			for name, target := range targets {
				if got := target.rows("revenue"); got != want {
					return fmt.Sprintf("%s: the table holds\n%s\nand the query gives\n%s", name, got, want)
				}
			}
			return ""
		})
	}
	// The keys of a barrier reach every partition of both topics, and the result counts each of them. It is therefore
	// equal only when all earlier events have been applied.
	barrier := func(first int) {
		t.Helper()
		source.exec(fmt.Sprintf("INSERT INTO customers SELECT id, 'last' FROM generate_series(%d, %d) id;"+
			"INSERT INTO orders SELECT id, id, 1 FROM generate_series(%[1]d, %[2]d) id", first, first+63))
		awaitEqual()
	}

	awaitEqual()
	// A connector that has stored no offset after its snapshot takes a new one at its next start, which stops the
	// pipelines. It confirms an offset to its replication slot once it has stored it.
	afterSnapshot := source.text("SELECT pg_current_wal_insert_lsn()::text")
	awaitStoredOffset := func() {
		t.Helper()
		await(func() string {
			if source.text("SELECT count(*) FROM pg_replication_slots WHERE confirmed_flush_lsn > '"+afterSnapshot+"'") == "0" {
				return "Debezium has stored no offset after its snapshot"
			}
			return ""
		})
	}
	for round := range 12 {
		source.change(r, 10)
		if round%5 == 2 {
			source.exec("TRUNCATE " + []string{"orders", "customers"}[round%2] + ";" + randomChange(r))
		}
		for _, p := range processes[1:] {
			time.Sleep(time.Duration(r.IntN(400)) * time.Millisecond) // varies the moment of the crash
			p.restart()
			source.change(r, 5)
		}
		if round%4 == 3 {
			awaitEqual()
		}
		if round%4 == 3 && round < 11 { // it repeats the events since it last stored its offsets
			awaitStoredOffset()
			debezium.restart()
		}
	}
	t.Log("equal after crashes")

	source.requestSnapshot()
	await(func() string {
		source.change(r, 1)
		if log, _ := os.ReadFile(debezium.log); !strings.Contains(string(log), "incremental snapshotting of table") {
			return "the incremental snapshot has not finished"
		}
		return ""
	})
	barrier(100)
	t.Log("equal after an incremental snapshot during changes")

	// Debezium logs the end of a chunk, and stamps its rows when it reads that entry. The truncate comes in between.
	const chunks = "SELECT count(*) FROM signals WHERE type = 'snapshot-window-close'"
	before := source.text(chunks)
	source.requestSnapshot()
	await(func() string {
		if source.text(chunks) == before {
			return "the second incremental snapshot has not started"
		}
		return ""
	})
	source.exec("TRUNCATE orders")
	for id := range 100 {
		source.reuseKey(1000 + id)
	}
	source.change(r, 10)
	barrier(200)
	t.Logf("the final table:\n%s", source.rows("revenue_query"))
}
