//go:build realsql

package outage

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

func init() {
	table["postgres/paused/follow-schema"] = func(t *testing.T) { postgresPaused(t, newPostgresPair(t), followSchema) }
	table["postgres/paused/resumed-at-once"] = postgresResumedAtOnce
	table["postgres/paused/during-a-copy"] = postgresPausedDuringACopy
	table["postgres/paused/commits-lost"] = postgresLosesCommits
	// Older servers cannot synchronize slots. scripts/test --only versions runs this cell.
	if version, _ := strconv.ParseFloat(os.Getenv("PG_VERSION"), 64); version >= 17 {
		table["postgres/paused/synchronized-slot"] = func(t *testing.T) {
			postgresPaused(t, newPostgresPair(t).synchronizeSlots(), "") // without follow_schema, a gap stops the run
		}
	}
}

const followSchema = "SET connections.postgres.follow_schema = true; SET migration.auto = true;"

func postgresPaused(t *testing.T, pair *postgresPair, settings string) {
	w := startPostgresWork(t, pair, settings)
	pair.awaitSlots()
	pair.primary.Pause(t)
	paused := time.Now()
	for _, p := range w.processes {
		// The space tells an error from the name of the journal, which lists all hosts.
		await(t, "the status of "+p.pipeline, p.names(pair.primary.Addr(t)+" "))
		t.Logf("%5.1f s  after the pause, the status of %s names the server", time.Since(paused).Seconds(), p.pipeline)
	}
	pair.promote()
	w.requireRecovery()

	t.Log("the former primary resumes, and new processes start")
	pair.primary.Resume(t)
	for _, p := range w.processes {
		p.Kill()
		p.run(t)
	}
	w.requireRecovery()
	w.requireExact()
}

// postgresResumedAtOnce resumes the former primary before any connection has given up on it.
func postgresResumedAtOnce(t *testing.T) {
	pair := newPostgresPair(t)
	w := startPostgresWork(t, pair, followSchema)
	pair.primary.Pause(t)
	pair.promote()
	pair.primary.Resume(t)
	w.requireRecovery()
	w.requireExact()
}

func postgresPausedDuringACopy(t *testing.T) {
	const rows = 30_000
	pair := newPostgresPair(t)
	pair.primary.Exec(t, fmt.Sprintf(
		"INSERT INTO orders (amount, note) SELECT 1, repeat('x', 1000) FROM generate_series(1, %d)", rows))
	slow := testenv.NewProxy(t, pair.primary.Addr(t))
	slow.Delay(50 * time.Millisecond) // for each 64 KiB
	url := strings.Replace(pair.url, pair.primary.Addr(t), slow.Addr, 1)
	p := start(t, "copy", ordersPipeline(t, "copy", url, followSchema))
	const sending = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'ClientWrite' AND query LIKE '%orders%'"
	await(t, "the copy", postgresGauge(pair.primary.URL, sending).exceeds(0))
	pair.primary.Pause(t)
	pair.promote()
	requireRecovery(t, pair.insertOrder(0), map[string]check{"copy": p.gauge("SELECT total FROM revenue").equals(rows)})
}

// postgresLosesCommits promotes a standby that lags.
func postgresLosesCommits(t *testing.T) {
	pair := newPostgresPair(t)
	w := startPostgresWork(t, pair, followSchema)
	configurePostgres(t, pair.primary, "synchronous_standby_names = ''")
	pair.standby.Stop(t)
	w.awaitProgress()
	pair.primary.Pause(t)
	pair.standby.Start(t)
	pair.promote()
	requireRecovery(t, pair.insertOrder(0), map[string]check{
		"the source reports the loss":  w.source.logs("lacks the log"),
		"the state reports the loss":   w.state.logs(`why="it is behind"`),
		"the sink reports the loss":    w.sink.logs("has lost its last batches"),
		"the journal reports the loss": w.journal.logs("it has writes that the journal lacks"),
	})
}

// postgresPair is a primary with a table orders, and its synchronous standby. They keep these names after a promotion.
type postgresPair struct {
	t                *testing.T
	primary, standby *testenv.PostgresServer
	url              string // lists the primary first
	syncsSlots       bool
	promoted         atomic.Bool
}

func newPostgresPair(t *testing.T) *postgresPair {
	p := &postgresPair{t: t}
	p.primary = testenv.OwnPostgres(t, testenv.Set("wal_level", "logical"))
	p.standby = testenv.OwnPostgres(t)
	p.url = strings.Replace(p.standby.URL, "@", "@"+p.primary.Addr(t)+",", 1)
	configurePostgres(t, p.primary, "wal_level = logical") // for the standby to copy
	p.primary.Exec(t, `CREATE TABLE orders (id bigserial PRIMARY KEY, amount int NOT NULL, note text);
		CREATE TABLE copied (id bigint PRIMARY KEY, amount int);
		CREATE TABLE appended (value text)`)
	p.standby.Follow(t, p.primary)
	configurePostgres(t, p.primary, "synchronous_standby_names = 'walreceiver'")
	const synchronous = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'"
	await(t, "a synchronous standby", postgresGauge(p.primary.URL, synchronous).equals(1))
	return p
}

func configurePostgres(t *testing.T, server *testenv.PostgresServer, settings ...string) {
	for _, setting := range settings {
		server.Exec(t, "ALTER SYSTEM SET "+setting)
	}
	server.Exec(t, "SELECT pg_reload_conf()")
}

func (p *postgresPair) synchronizeSlots() *postgresPair {
	p.syncsSlots = true
	p.primary.Exec(p.t, "SELECT pg_create_physical_replication_slot('standby')")
	configurePostgres(p.t, p.standby,
		"primary_slot_name = 'standby'", "hot_standby_feedback = on", "sync_replication_slots = on")
	configurePostgres(p.t, p.primary, "synchronized_standby_slots = 'standby'")
	return p
}

// awaitSlots waits until the standby has all slots of the primary, if it synchronizes them.
func (p *postgresPair) awaitSlots() {
	if !p.syncsSlots {
		return
	}
	const lasting = "SELECT count(*) FROM pg_replication_slots WHERE failover AND NOT temporary"
	want, err := postgresGauge(p.primary.URL, lasting)(p.t.Context())
	must(p.t, err)
	await(p.t, "synchronized slots", func(ctx context.Context) error {
		p.primary.Exec(p.t, "SELECT pg_log_standby_snapshot()")
		return postgresGauge(p.standby.URL, lasting).equals(want)(ctx)
	})
}

func (p *postgresPair) promote() {
	p.standby.Exec(p.t, "SELECT pg_promote()")
	p.promoted.Store(true)
}

// gauge runs a query on the server that is the primary at the time.
func (p *postgresPair) gauge(query string) gauge {
	return func(ctx context.Context) (int64, error) {
		if p.promoted.Load() {
			return postgresGauge(p.standby.URL, query)(ctx)
		}
		return postgresGauge(p.primary.URL, query)(ctx)
	}
}

func (p *postgresPair) insertOrder(amount int) check {
	return p.gauge(fmt.Sprintf("INSERT INTO orders (amount) VALUES (%d) RETURNING id", amount)).exceeds(0)
}

func postgresGauge(url, query string) gauge {
	return func(ctx context.Context) (n int64, err error) {
		c, err := pgx.Connect(ctx, url)
		if err != nil {
			return 0, err
		}
		defer c.Close(ctx)
		err = c.QueryRow(ctx, query).Scan(&n)
		return n, err
	}
}

func ordersPipeline(t *testing.T, name, url, more string) string {
	return writePipeline(t, name+".sql", fmt.Sprintf(`SET connections.postgres.url = '%s';
CREATE TABLE orders (id bigint PRIMARY KEY, amount int NOT NULL, note text) WITH (connector = 'postgres');
CREATE MATERIALIZED VIEW revenue AS SELECT sum(amount) AS total, max(id) AS latest, count(note) AS notes FROM orders;
%s`, url, more))
}

// postgresWork has a process for each single use of the servers, so that none is helped by another's connections, and
// two replicas that use them as source, sink and journal at once.
type postgresWork struct {
	t          *testing.T
	pair       *postgresPair
	numbers    *numbers
	stopOrders func()

	source, sink, state, journal *process
	replicas, processes          []*process
}

func startPostgresWork(t *testing.T, pair *postgresPair, settings string) *postgresWork {
	w := &postgresWork{t: t, pair: pair, numbers: newNumbers(t)}
	amount := 0
	w.stopOrders = keepWriting(t, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), attemptLimit)
		defer cancel()
		amount++
		_ = pair.insertOrder(amount)(ctx) // results are compared with whatever has committed
	})
	connection := fmt.Sprintf("connections: {postgres: {url: %q}}\n", pair.url)
	w.source = start(t, "source", ordersPipeline(t, "source", pair.url, settings))
	const appending = "sinks: {appended: {from: numbers, postgres: {table: appended, columns: [value]}}}"
	w.sink = start(t, "sink", w.numbers.pipeline(t, "sink", connection+appending))
	w.state = start(t, "state", w.numbers.pipeline(t, "state", connection+"states: {seen: {postgres: {}}}"))
	w.journal = start(t, "journal", w.numbers.pipeline(t, "journal", connection+"ledger: {postgres: {}}"))
	file := ordersPipeline(t, "replica", pair.url, settings+"SET ledger.postgres.url = '"+pair.url+`';
CREATE TABLE copied WITH (connector = 'postgres', table = 'copied') AS SELECT id, amount FROM orders;`)
	w.replicas = []*process{start(t, "replica", file, "--standby"), start(t, "replica", file, "--standby")}
	w.processes = append([]*process{w.source, w.sink, w.state, w.journal}, w.replicas...)
	w.awaitProgress()
	return w
}

// appendedOnce is the number of lines that the sink has appended, or -1 if any is there twice.
const appendedOnce = "SELECT CASE WHEN count(DISTINCT value) < count(*) THEN -1 ELSE count(*) END FROM appended"

// uses returns checks that succeed only for input that is written from now on.
func (w *postgresWork) uses() map[string]check {
	order, err := w.pair.gauge("SELECT nextval('orders_id_seq')")(w.t.Context())
	must(w.t, err)
	line := w.numbers.last.Load()
	const latest = "SELECT latest FROM revenue"
	return map[string]check{
		"source":         w.source.gauge(latest).exceeds(order),
		"external state": w.pair.gauge(seenOnce).exceeds(line),
		"journal":        w.journal.gauge(seenOnce).exceeds(line),
		"replica 1":      w.replicas[0].gauge(latest).exceeds(order),
		"replica 2":      w.replicas[1].gauge(latest).exceeds(order),
		"sink":           w.pair.gauge(appendedOnce).exceeds(line),
		"replicas' sink": w.pair.gauge("SELECT max(id) FROM copied").exceeds(order),
	}
}

func (w *postgresWork) awaitProgress() {
	for name, advanced := range w.uses() {
		await(w.t, name, advanced)
	}
}

func (w *postgresWork) requireRecovery() { requireRecovery(w.t, w.pair.insertOrder(1), w.uses()) }

func (w *postgresWork) requireExact() {
	t := w.t
	w.stopOrders()
	w.numbers.stop()
	total, err := w.pair.gauge("SELECT sum(amount) FROM orders")(t.Context())
	must(t, err)
	for _, p := range append([]*process{w.source}, w.replicas...) {
		await(t, "the exact view of "+p.pipeline, p.gauge("SELECT total FROM revenue").equals(total))
	}
	const differences = `SELECT count(*) FROM orders o FULL JOIN copied c USING (id)
		WHERE o.amount IS DISTINCT FROM c.amount`
	await(t, "the exact sink", w.pair.gauge(appendedOnce).equals(w.numbers.last.Load()))
	await(t, "the exact sink of the replicas", w.pair.gauge(differences).equals(0))
	await(t, "the exact external state", w.pair.gauge(seenOnce).equals(w.numbers.last.Load()))
	await(t, "the exact journaled state", w.journal.gauge(seenOnce).equals(w.numbers.last.Load()))
}
