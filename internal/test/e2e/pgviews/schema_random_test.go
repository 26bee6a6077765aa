//go:build realsql

package pgviews_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

var (
	schemaRounds = flag.Int("schema.rounds", 0, "the rounds of TestPostgresRandomSchemaChanges, in place of the default")
	schemaFor    = flag.Duration("schema.for", 0, "runs it for this long in one process, whose use of resources must level off")
	schemaPause  = flag.Duration("schema.pause", 0, "the pause between the rounds of -schema.for")
)

// migrating is an application that changes its schema while it writes. Each of its transactions keeps the sum of
// events.n at zero within each partition, and each order's note equal to the number of beats.
type migrating struct {
	*following
	pair   *serverPair // nil on the shared server
	rnd    *rand.Rand
	serial int      // counts the events
	undo   []string // end the faults
	broken []string // the views that those concern
	// ranAway says that the view twins has rows with which it cannot be computed.
	ranAway bool
}

const createEvents = `; UPDATE orders SET note = 0;
	CREATE TABLE events (day int, id int, n int, PRIMARY KEY (id, day)) PARTITION BY RANGE (day);
	CREATE TABLE events_rest PARTITION OF events DEFAULT; INSERT INTO events VALUES (-1, 1, 0), (-1, -1, 0);
	CREATE TABLE tridentd_books (id int PRIMARY KEY, wrong bigint); CREATE TABLE tridentd_wrong (wrong bigint);
	CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN INSERT INTO public.tridentd_wrong VALUES (NEW.wrong); RETURN NEW; END $$;
	CREATE TRIGGER audit AFTER INSERT OR UPDATE ON tridentd_books FOR EACH ROW WHEN (NEW.wrong IS DISTINCT FROM 0)
		EXECUTE FUNCTION audit();
	CREATE TABLE beats (id int PRIMARY KEY, n int); INSERT INTO beats VALUES (1, 0);` + positiveOut + createCallers

// booksSink has zero in every state of the database.
const booksSink = `CREATE TABLE tridentd_books (id int PRIMARY KEY, wrong bigint) WITH (connector = 'postgres', table = 'tridentd_books');
	INSERT INTO tridentd_books SELECT 1, (SELECT sum(n) FROM events) + (SELECT max(note) FROM orders) - (SELECT max(n) FROM beats);`

func (m *migrating) transact(ctx context.Context) {
	m.Repeat(ctx, 50*time.Millisecond, func(c *pgx.Conn) error {
		_, err := c.PgConn().Exec(context.WithoutCancel(ctx),
			"UPDATE events SET n = n + id; UPDATE orders SET note = note + 1; UPDATE beats SET n = n + 1").ReadAll()
		return err
	})
}

// change runs transactions, in which # stands for the number of the event.
func (m *migrating) change(transactions ...string) {
	for _, statements := range transactions {
		statements = strings.ReplaceAll(statements, "#", fmt.Sprint(m.serial))
		m.T.Log(statements)
		m.SQL(statements)
	}
}

// events returns what can happen next.
func (m *migrating) events() []func() {
	change := func(transactions ...string) func() { return func() { m.change(transactions...) } }
	fault := func(statement, undo string, views ...string) func() {
		return func() {
			m.change(statement)
			m.undo = append(m.undo, undo)
			m.broken = views
		}
	}
	all := []func(){
		change("ALTER TYPE mood ADD VALUE 'm#' BEFORE 'glad'", "UPDATE orders SET m = 'm#' WHERE id = 2"),
		change("ALTER TABLE orders ALTER n TYPE bigint USING n + 3e9"),
		change("ALTER TABLE orders DROP IF EXISTS memo"),
		change("ALTER TABLE orders ADD IF NOT EXISTS memo int DEFAULT #"),
		change("DROP TABLE IF EXISTS unread"),
		change("CREATE TABLE IF NOT EXISTS unread (id int PRIMARY KEY)"),
		change("CREATE TABLE e# (LIKE events); INSERT INTO e# VALUES (#, 1, #), (#, -1, -#)",
			"ALTER TABLE events ATTACH PARTITION e# FOR VALUES FROM (#) TO (# + 1)"),
		change("CREATE TABLE e# PARTITION OF events FOR VALUES FROM (#) TO (# + 1); INSERT INTO events VALUES (#, 1, 0), (#, -1, 0)"),
		m.dropPartition, m.dropPartition, m.rescale, m.swap, m.refuseRow, m.refuseRow, m.runAway, m.runAway,
		change("SELECT pg_terminate_backend(active_pid) FROM " + e2e.OurSlots),
	}
	if *schemaFor == 0 { // a new process would hide a leak
		all = append(all, m.loseSlot, m.restart)
	}
	if m.pair != nil {
		all = append(all, m.disturbServer, m.disturbServer)
	}
	if m.undo != nil {
		return all
	}
	return append(all,
		change("ALTER TABLE orders ALTER who TYPE varchar(#); UPDATE orders SET who = repeat('x', #) WHERE id = 2"),
		change("ALTER TABLE orders ALTER who DROP NOT NULL; UPDATE orders SET who = NULL WHERE id = 3"),
		fault("ALTER TABLE orders RENAME who TO whom", "ALTER TABLE orders RENAME whom TO who", "listed", "moods"),
		fault("ALTER TABLE ticks RENAME TO tocks", "ALTER TABLE tocks RENAME TO ticks", "ticked"))
}

func (m *migrating) refuseRow() {
	m.change("UPDATE orders SET n = -# WHERE id = 4")
}

// endRefusal checks that a refused row, if there is one, holds its sink, and then corrects the row.
func (m *migrating) endRefusal() {
	if m.SQL("SELECT n FROM orders WHERE n < 0") != "" {
		m.Await("the hold", func(st *server.Status) bool {
			return strings.Contains(strings.Join(st.Warnings, " "), "sink tridentd_out is held")
		})
		m.change("UPDATE orders SET n = # WHERE id = 4")
	}
}

func (m *migrating) runAway() {
	m.change(addBlankPhones + " ON CONFLICT DO NOTHING")
	m.ranAway = true
}

func (m *migrating) disturbServer() {
	switch m.rnd.IntN(4) {
	case 0:
		m.T.Log("the server restarts")
		m.Server.Stop(m.T)
		m.Server.Start(m.T)
	case 1:
		m.T.Log("the server crashes")
		m.Server.Kill(m.T)
		m.Server.Start(m.T)
	case 2:
		m.T.Log("the server invalidates the slot")
		invalidateSlot(m.Replicated)
	default:
		m.T.Log("the server fails over")
		m.pair.startStandby()
		m.pair.promote()
	}
}

func (m *migrating) dropPartition() {
	if day := m.SQL("SELECT min(day) FROM events WHERE day > 0"); day != "" {
		m.change([]string{"DROP TABLE e", "ALTER TABLE events DETACH PARTITION e"}[m.rnd.IntN(2)] + day)
	}
}

func (m *migrating) rescale() {
	m.change(fmt.Sprintf("ALTER TABLE orders ALTER price TYPE numeric(12,%d) USING price + 0.11111", 2+m.rnd.IntN(4)))
}

// swap replaces a table that booksSink does not read. No stream shows that, so a sink can be wrong until the next check.
func (m *migrating) swap() {
	if m.undo == nil {
		m.change(`CREATE TABLE t# (id int PRIMARY KEY GENERATED BY DEFAULT AS IDENTITY); INSERT INTO t# VALUES (-#);
			DROP TABLE ticks; ALTER TABLE t# RENAME TO ticks`)
	}
}

func (m *migrating) loseSlot() {
	m.T.Log("the slot is lost")
	m.kill()
	m.DropSlots()
	m.launch(e2e.AnyPostgresPort)
}

func (m *migrating) restart() {
	m.T.Log("the process is killed")
	m.kill()
	m.launch(e2e.AnyPostgresPort)
}

// awaitChecks waits until the pipeline has checked the catalog twice from beginning to end, which some causes need.
func (m *migrating) awaitChecks() {
	for range 3 {
		since := time.Now()
		m.Await("a check", func(st *server.Status) bool { return len(st.Databases) == 1 && st.Databases[0].Measured.After(since) })
	}
}

// checkViews checks that the first answer of each view is right, and that only the broken ones keep failing. The reader
// either asks for the present, or merely refuses rows that are announced as older than the last check.
func (m *migrating) checkViews() {
	m.Await("it serves", func(st *server.Status) bool { return st.Postgres != nil })
	c := m.Job.Session()
	defer c.Close(m.T.Context()) //nolint:errcheck // the statements have reported
	read := func(query string) string { return e2e.ReadAfter(m.T, c, "now", query) }
	if m.rnd.IntN(2) == 0 {
		m.awaitChecks()
		checked := time.Now()
		read = func(query string) string {
			m.AcceptsStaleness(c, fmt.Sprintf("%dms", max(time.Since(checked).Milliseconds(), 1)))
			return e2e.ReadAfter(m.T, c, "off", query)
		}
	}
	for _, view := range slices.Sorted(maps.Keys(m.Views)) {
		broken := slices.Contains(m.broken, view) || view == "twins" && m.ranAway
		m.awaitNo(func() string {
			out := read("SELECT coalesce(json_agg(whole), '[]') FROM " + view + " whole")
			switch {
			case broken && strings.Contains(out, "is suspended"):
			case !strings.HasPrefix(out, "["):
				return "view " + view + ": " + out
			case broken || !slices.Equal(e2e.SortedRows(m.T, out), m.Answer(m.Views[view])):
				m.T.Fatalf("view %s is wrong: %s\n%s", view, out, m.process.Log.String())
			}
			return ""
		})
	}
}

// Each round has a few events, which fall into the repairs of one another.
func TestPostgresRandomSchemaChanges(t *testing.T) {
	t.Parallel()
	for _, seed := range testenv.Seeds(t, 1) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { changeSchemaAtRandom(t, seed) })
	}
}

func changeSchemaAtRandom(t *testing.T, seed uint64) {
	rounds := 1
	if *schemaRounds > 0 {
		rounds = *schemaRounds
	} else if testenv.Full() {
		rounds = 30
	}
	m := &migrating{rnd: rand.New(rand.NewPCG(seed, 0)), serial: 10}
	if rounds > 1 || *schemaFor > 0 {
		m.pair = newServerPair(t, createApp+createEvents)
		m.following = &following{Replicated: m.pair.Replicated}
	} else {
		m.following = &following{Replicated: e2e.NewReplicated(t, createApp+createEvents)}
	}
	m.SQL(e2e.SpillSoon)
	settings := checkSoon
	if *schemaFor > 0 {
		settings = "SET connections.postgres.check_every = '1s'; SET ledger.retention.age = '2m';"
	}
	m.write(settings + booksSink + twinsSink + []string{e2e.StoreUsed, ""}[seed%2])
	m.AddView("twins", twinRows)
	m.Replace("VIEW twins AS", "VIEW twins WITH (timeout = '100ms') AS")
	m.AddView("days", "SELECT day, count(*) AS n, max(n) AS top FROM events GROUP BY day")
	m.launch(e2e.AnyPostgresPort, "--listen", "127.0.0.1:0")
	m.heals()
	for range rounds {
		m.round()
	}
	if *schemaFor > 0 {
		m.levelsOff(*schemaFor, *schemaPause)
	}
	m.process.InOrder()
	m.Does("replay", "--verify")
}

func (m *migrating) round() {
	ctx, cancel := context.WithCancel(m.T.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer cancel()
	writer.Go(func() { m.transact(ctx) })
	for range 1 + m.rnd.IntN(5) {
		time.Sleep(time.Duration(m.rnd.IntN(500)) * time.Millisecond) // only varies where the event falls
		m.serial++
		events := m.events()
		events[m.rnd.IntN(len(events))]()
	}
	cancel()
	writer.Wait()
	m.checkViews()
	m.endRefusal()
	if m.ranAway {
		m.correctPhones()
		m.ranAway = false
	}
	m.heals(m.undo...)
	m.awaitNo(m.twinsSinkDifference)
	m.undo, m.broken = nil, nil
	if wrong := m.Answer("TABLE tridentd_wrong"); wrong != nil {
		m.T.Fatalf("the sink has got states that the database was never in: %v\n%s", wrong, m.process.Log.String())
	}
}
