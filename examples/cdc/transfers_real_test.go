//go:build realsql

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestTransfersNeverChangeTheTotal(t *testing.T) {
	if !testenv.Full() {
		t.Skipf("it starts Debezium; set %s=1", testenv.FullVar)
	}
	kafka, prefix := testenv.Kafka(t), testenv.Unique("bank")
	postgres := testenv.OwnPostgres(t, testenv.Set("wal_level", "logical"), testenv.Set("synchronous_commit", "off"))
	kafka.TopicNamed(t, prefix+".transaction", 1, nil)
	source, target := newDatabase(t, postgres), newDatabase(t, postgres)
	for _, table := range []string{"checking", "savings", "audit"} {
		kafka.TopicNamed(t, prefix+".public."+table, 3, nil)
		source.exec("CREATE TABLE " + table + " (id serial PRIMARY KEY, balance bigint NOT NULL)")
	}
	target.exec("CREATE TABLE totals (total bigint, highest bigint)")
	target.exec(`CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NOTIFY totals; RETURN NULL; END';
		CREATE TRIGGER announce AFTER INSERT ON totals EXECUTE FUNCTION announce()`)
	listener, err := pgx.Connect(t.Context(), target.url)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close(t.Context())
	if _, err := listener.Exec(t.Context(), "LISTEN totals"); err != nil {
		t.Fatal(err)
	}
	// The accounts start empty, so that the total is 0 during the snapshot too.
	source.exec("INSERT INTO checking SELECT id, 0 FROM generate_series(1, 20) id; INSERT INTO savings TABLE checking")

	_, port, _ := strings.Cut(postgres.Addr(t), ":")
	debezium := startDebezium(t, "--kafka", kafka.Addr,
		"--set", "database.port="+port, "--set", "database.dbname="+source.text("SELECT current_database()"),
		"--set", "table.include.list=public.checking,public.savings,public.audit",
		"--set", "provide.transaction.metadata=true", "--set", "topic.prefix="+prefix, "debezium.properties")
	env := []string{frontEndVar + "=yaml", "KAFKA_BROKERS=" + kafka.Addr, "TOPIC_PREFIX=" + prefix, "DATABASE_URL=" + target.url}
	pipeline := start(t, "yaml", env, os.Args[0], "run", "--data", t.TempDir(), "--listen", "off", "transfers.yaml")
	await := func(highest string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		for _, p := range []*process{debezium, pipeline} {
			go func(exited <-chan struct{}) {
				select {
				case <-exited:
					cancel()
				case <-ctx.Done():
				}
			}(p.exited)
		}
		for target.text("SELECT count(*) FROM totals WHERE highest = "+highest) == "0" {
			if _, err := listener.WaitForNotification(ctx); err != nil {
				debezium.check()
				pipeline.check()
				t.Fatalf("no total has the highest balance %s: %v", highest, err)
			}
		}
	}
	await("0") // the connector has its slot, so the transfers are not part of the snapshot

	random := rand.New(rand.NewPCG(testenv.Seeds(t, 1)[0], 0))
	transfer := func(amount int) {
		source.exec(fmt.Sprintf("UPDATE checking SET balance = balance - %d WHERE id %% 5 = %d;"+
			"INSERT INTO audit (balance) VALUES (%[1]d); UPDATE savings SET balance = balance + %[1]d WHERE id %% 5 = %[3]d",
			amount, random.IntN(5), random.IntN(5)))
	}
	for round := 1; round <= 6; round++ {
		for n := range 200 {
			transfer(1 + random.IntN(100))
			if n%70 == 69 {
				pipeline.restart()
			}
			if n == 100 && round%2 == 0 { // it repeats the events since it last stored its offsets
				awaitStreamOffset(debezium)
				debezium.restart()
			}
		}
		transfer(round * 1_000_000) // no earlier total has had this highest balance
		await(source.text("SELECT max(balance) FROM savings"))
	}
	if wrong := target.text("SELECT coalesce(string_agg(total::text, ' '), '') FROM totals WHERE total <> 0"); wrong != "" {
		t.Errorf("these totals were published: %s", wrong)
	}
}

// awaitStreamOffset waits until Debezium has stored a position after its snapshot. Without one, a restart takes a new
// snapshot, and never sends the commit of the transaction that it had begun to send.
func awaitStreamOffset(debezium *process) {
	dir := debezium.args[slices.Index(debezium.args, "--dir")+1]
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		offsets, err := os.ReadFile(filepath.Join(dir, "offsets"))
		if strings.Contains(string(offsets), "lsn_commit") {
			return
		}
		if time.Now().After(deadline) {
			debezium.t.Fatalf("Debezium has stored the offsets %q: %v", offsets, err)
		}
	}
}
