//go:build realkafka && realsql

package outage

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// replicated is a pipeline that sums the amounts in a topic, and writes the sum to PostgreSQL.
type replicated struct {
	t         *testing.T
	name, url string // name is also that of the topic
	kafka     *testenv.KafkaServer
	client    *kgo.Client
	db        *pgx.Conn
}

// replicatedJournals holds the settings for each way to have replicas.
var replicatedJournals = map[string]string{
	"postgres": "SET ledger.postgres.lease = '30s';",
	"kafka":    "SET ledger.kafka.lease = '10s';",
	"cluster":  "SET cluster.slots = 2;",
}

func newReplicated(t *testing.T, k *testenv.KafkaServer) *replicated {
	r := &replicated{t: t, kafka: k, url: testenv.Postgres(t).Database(t), name: k.Topic(t, "replicas", 1, nil)}
	r.connect()
	var err error
	r.db, err = pgx.Connect(t.Context(), r.url)
	must(t, err)
	t.Cleanup(func() { r.db.Close(context.Background()) })
	r.exec("CREATE TABLE written (shop text PRIMARY KEY, total numeric)")
	return r
}

// connect replaces the Kafka client with one that has no cached metadata.
func (r *replicated) connect() {
	client, err := kgo.NewClient(kgo.SeedBrokers(r.kafka.Brokers()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(r.t, err)
	r.t.Cleanup(client.Close)
	r.client = client
}

func (r *replicated) exec(statements string) {
	r.t.Helper()
	_, err := r.db.Exec(r.t.Context(), statements)
	must(r.t, err)
}

// file writes a pipeline file with the connections and the given statements.
func (r *replicated) file(statements string) string {
	text := fmt.Sprintf(`SET pipeline = '%s'; SET migration.auto = true;
		SET connections.kafka.brokers = '%s'; SET connections.postgres.url = '%s';
		%s`, r.name, r.kafka.Addr, r.url, statements)
	path := filepath.Join(r.t.TempDir(), "pipeline.sql")
	must(r.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// version writes a file whose view multiplies the amounts by a factor.
func (r *replicated) version(factor int, settings string) string {
	return r.file(settings + fmt.Sprintf(`
		CREATE TABLE sales (shop text NOT NULL, amount int)
		  WITH (connector = 'kafka', topics = '%s', format = 'json', "group" = 'off');
		CREATE MATERIALIZED VIEW untouched AS SELECT count(*) FROM sales;
		CREATE MATERIALIZED VIEW totals AS SELECT shop, sum(amount * %d) AS total FROM sales GROUP BY shop;
		CREATE TABLE written WITH (connector = 'postgres', "table" = 'written') AS SELECT * FROM totals;`, r.name, factor))
}

func (r *replicated) produce(partition int32, value string) {
	r.t.Helper()
	record := &kgo.Record{Topic: r.name, Partition: partition, Value: []byte(value)}
	must(r.t, r.client.ProduceSync(r.t.Context(), record).FirstErr())
}

func (r *replicated) sell(amount int) {
	r.produce(0, fmt.Sprintf(`{"shop": "a", "amount": %d}`, amount))
}

// awaitTotal waits until the rows in the sink's table have a sum.
func (r *replicated) awaitTotal(want int) {
	r.t.Helper()
	await(r.t, fmt.Sprint("the total ", want), func(context.Context) error {
		var got int
		err := r.db.QueryRow(r.t.Context(), "SELECT coalesce(sum(total), 0) FROM written").Scan(&got)
		if err == nil && got != want {
			return fmt.Errorf("it is %d", got)
		}
		return err
	})
}

// standby starts a replica with an empty directory.
func (r *replicated) standby(file string, flags ...string) *process {
	return start(r.t, r.name, file, append(flags, "--standby")...)
}

// restart runs a file in the directory of a process that has exited.
func (r *replicated) restart(old *process, file string, flags ...string) *process {
	p := start(r.t, r.name, file, append(flags, "--data", old.data)...)
	p.data = old.data
	return p
}

func (r *replicated) awaitLog(p *process, text string) {
	r.t.Helper()
	await(r.t, "a log line", func(context.Context) error {
		if !strings.Contains(p.Output(), text) {
			return fmt.Errorf("none has %q", text)
		}
		return nil
	})
}

// exits waits for the end of a process, and checks its exit status and its log.
func (r *replicated) exits(p *process, status int, texts ...string) {
	r.t.Helper()
	select {
	case <-p.Exited:
	case <-time.After(patience):
		r.t.Fatal("the process keeps running")
	}
	if got := p.Cmd.ProcessState.ExitCode(); got != status {
		r.t.Fatalf("exit status %d, want %d", got, status)
	}
	for _, text := range texts {
		if !strings.Contains(p.Output(), text) {
			r.t.Fatalf("the log lacks %q", text)
		}
	}
}

func (r *replicated) terminate(p *process) {
	r.t.Helper()
	must(r.t, p.Cmd.Process.Signal(syscall.SIGTERM))
	r.exits(p, 0)
}

// replace starts a standby, and then stops the leader.
func (r *replicated) replace(leader *process, file string, flags ...string) *process {
	r.t.Helper()
	p := r.standby(file, flags...)
	r.awaitLog(p, "following the journal")
	leader.Cmd.Process.Signal(syscall.SIGTERM) // a cluster's master may have yielded and exited already
	<-leader.Exited
	return p
}

// forEachJournal runs a test with a journal in PostgreSQL. Elections in Kafka take seconds, so only the full tests have those.
func forEachJournal(t *testing.T, test func(r *replicated, journal string)) {
	for name, journal := range replicatedJournals {
		t.Run(name, func(t *testing.T) {
			if name != "postgres" && !testenv.Full() {
				t.Skipf("set %s=1", testenv.FullVar)
			}
			t.Parallel()
			test(newReplicated(t, testenv.Kafka(t)), journal)
		})
	}
}

// statusStopped is the exit status after a permanent failure.
const statusStopped = 4

func TestReplicaWithALowerRevisionIsRefused(t *testing.T) {
	t.Parallel()
	forEachJournal(t, func(r *replicated, journal string) {
		old := r.version(1, journal+"SET revision = 1;")
		r.sell(45)
		leader := r.standby(old)
		r.awaitTotal(45)
		straggler := r.standby(old)
		r.awaitLog(straggler, "following the journal")
		must(r.t, straggler.Cmd.Process.Signal(syscall.SIGSTOP)) // so that the new version gets the lock
		leader = r.replace(leader, r.version(100, journal+"SET revision = 2;"))
		r.awaitTotal(4500)

		must(r.t, straggler.Cmd.Process.Signal(syscall.SIGCONT))
		r.exits(straggler, statusStopped, "the store has revision 2")
		r.exits(r.standby(old), statusStopped, "the store has revision 2 of the pipeline, and this is revision 1")
		r.sell(1)
		r.awaitTotal(4600)
		r.terminate(leader)
		const remedy = "SET revision = '3'"
		r.exits(r.standby(r.version(1, journal)), statusStopped, "this version has no revision", remedy)
		r.awaitTotal(4600)

		leader = r.standby(r.version(1, journal+remedy+";"))
		r.awaitTotal(46)
		if strings.Contains(leader.Output(), "no revision shows") {
			r.t.Error("a higher revision causes a warning")
		}
	})
}

// The flags are those of the Helm chart.
func TestReplicaOfARollbackTakesOver(t *testing.T) {
	t.Parallel()
	forEachJournal(t, func(r *replicated, journal string) {
		pod := func(own, latest string) []string {
			return []string{"--on-stop=hold", "--revision", own, "--latest-revision", latest}
		}
		a, b := r.version(1, journal), r.version(100, journal)
		r.sell(45)
		leader := r.standby(a, pod("a", "a")...)
		r.awaitTotal(45)
		leader = r.replace(leader, a, pod("a", "b")...) // an old pod restarts while the rollout stalls
		r.sell(1)
		r.awaitTotal(46)
		leader = r.replace(leader, b, pod("b", "b")...)
		r.awaitTotal(4600)
		r.exits(r.standby(a, pod("a", "b")...), statusStopped, "a later rollout has replaced")

		r.replace(leader, a, pod("a", "a")...)
		r.awaitTotal(46)
		r.exits(r.standby(b, pod("b", "a")...), statusStopped, "a later rollout has replaced")
	})
}

func TestReplicaWithoutARevisionWarnsOfItsChanges(t *testing.T) {
	t.Parallel()
	forEachJournal(t, func(r *replicated, journal string) {
		r.sell(45)
		leader := r.standby(r.version(100, journal))
		r.awaitTotal(4500)
		leader = r.replace(leader, r.version(1, journal))
		r.awaitTotal(45)
		const warning = "this process changes sink written, view totals, and no revision shows"
		if !strings.Contains(leader.Output(), warning) {
			r.t.Fatal("the total went back to 45 without the warning")
		}
		await(r.t, "the warning in the status", leader.names(warning))
	})
}

func TestRevisionInReloadAndMigrate(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, testenv.Kafka(t))
	r.sell(45)
	p := start(t, r.name, r.version(1, ""))
	r.awaitTotal(45)
	edit := func(command string, factor, revision int, refusal string) {
		t.Helper()
		must(t, os.Rename(r.version(factor, fmt.Sprintf("SET revision = %d;", revision)), p.file))
		out, err := p.command(t.Context(), command).CombinedOutput()
		if (err == nil) != (refusal == "") || !strings.Contains(string(out), refusal) {
			t.Fatalf("%s to revision %d: %v\n%s", command, revision, err, out)
		}
	}
	edit("reload", 1, 2, "") // only the number changes
	edit("reload", 10, 1, "the store has revision 2")
	edit("reload", 100, 3, "")
	r.awaitTotal(4500)
	r.terminate(p)
	edit("migrate", 1, 2, "the store has revision 3")
	edit("migrate", 2, 4, "")
	r.exits(r.restart(p, r.version(2, "SET revision = 3;")), statusStopped, "the store has revision 4")
	r.restart(p, p.file)
	r.awaitTotal(90)
}

func TestRevisionWithFollowedViews(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, testenv.Kafka(t))
	const view = "CREATE OR REPLACE VIEW totals AS SELECT shop, sum(amount * %d) AS total FROM sales GROUP BY shop"
	r.exec("CREATE TABLE sales (shop text PRIMARY KEY, amount int); INSERT INTO sales VALUES ('a', 45)")
	r.exec(fmt.Sprintf(view, 1))
	version := func(factor, revision int) string {
		return r.file(replicatedJournals["postgres"] + fmt.Sprintf(`
			SET revision = %d; SET connections.postgres.views = 'totals';
			CREATE TABLE copied WITH (connector = 'postgres', "table" = 'written')
			  AS SELECT shop, total * %d AS total FROM totals;`, revision, factor))
	}
	leader := r.standby(version(1, 1))
	r.awaitTotal(45)
	leader = r.replace(leader, version(100, 2))
	r.awaitTotal(4500)
	r.exec(fmt.Sprintf(view, 2)) // an import needs no new revision, and keeps the stored one
	r.awaitTotal(9000)
	r.exits(r.standby(version(1, 1)), statusStopped, "the store has revision 2")

	leader = r.replace(leader, version(100, 2))
	r.exec(fmt.Sprintf(view, 3))
	r.awaitTotal(13500)
	if strings.Contains(leader.Output(), "no revision shows") {
		t.Error("a takeover with the same file causes a warning")
	}
}

func TestReplicaWithTheDataReplacesAnUnusedJournal(t *testing.T) {
	t.Parallel()
	forEachJournal(t, func(r *replicated, journal string) {
		epoch := func() (n int) {
			must(r.t, r.db.QueryRow(r.t.Context(), "SELECT max(epoch) FROM tridentd_sinks").Scan(&n))
			return n
		}
		r.sell(45)
		withData := start(r.t, r.name, r.version(1, ""), "--until", "caught-up")
		r.exits(withData, 0)
		file := r.version(1, journal)
		empty := r.standby(file)
		r.exits(empty, statusStopped, "sink_ahead")
		before := epoch()

		r.sell(1)
		r.exits(r.restart(withData, file, "--standby", "--until", "caught-up"), 0, "this data directory replaces it")
		r.awaitTotal(46)
		if after := epoch(); after <= before {
			r.t.Errorf("epoch %d follows epoch %d", after, before)
		}
		r.sell(2)
		r.restart(empty, file, "--standby")
		r.awaitTotal(48)
	})
}
