//go:build realsql

package pgtables_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
	"github.com/tridentd/tridentd/state"
)

// The bank moves money from checking to savings, and notes each amount in moves, which has no key. So in every state
// of the database, the accounts add up to zero and the savings equal the moves.
const (
	accounts      = 500
	checkingTable = "checking (id int PRIMARY KEY, balance bigint)"
	savingsTable  = "savings (id int PRIMARY KEY, balance bigint)"
	movesTable    = "moves (account int, amount bigint)"
	lettersTable  = "letters (id bigint PRIMARY KEY, account int, body text)"
	roundsTable   = "rounds (n int PRIMARY KEY)"

	createBank = "CREATE TABLE " + checkingTable + "; CREATE TABLE " + savingsTable + ` PARTITION BY HASH (id);
		CREATE TABLE savings_0 PARTITION OF savings FOR VALUES WITH (MODULUS 2, REMAINDER 0);
		CREATE TABLE savings_1 PARTITION OF savings FOR VALUES WITH (MODULUS 2, REMAINDER 1);
		CREATE TABLE ` + movesTable + "; ALTER TABLE moves REPLICA IDENTITY FULL; CREATE TABLE " + lettersTable + `;
		ALTER TABLE letters ALTER body SET STORAGE EXTERNAL; CREATE SEQUENCE ids; CREATE TABLE ` + roundsTable + `;
		CREATE TABLE books_copy (id int PRIMARY KEY, money bigint, unexplained bigint, accounts bigint, round int);
		CREATE TABLE wealth_copy (id int PRIMARY KEY, total bigint);
		INSERT INTO checking SELECT i, 0 FROM generate_series(1, 500) i; INSERT INTO savings SELECT * FROM checking;
		INSERT INTO moves VALUES (1, 0); INSERT INTO rounds VALUES (0)`

	booksView = `SELECT 1 AS id, (c.total + s.total)::bigint AS money, (s.total - m.total)::bigint AS unexplained, c.n + s.n AS accounts, r.round
		FROM (SELECT sum(balance) AS total, count(*) AS n FROM checking) c, (SELECT sum(balance) AS total, count(*) AS n FROM savings) s,
		(SELECT sum(amount) AS total FROM moves) m, (SELECT max(n) AS round FROM rounds) r`
	wealthView = "SELECT id, c.balance + s.balance AS total FROM checking c JOIN savings s USING (id)"
)

// bankTransaction returns statements that keep the invariant.
func bankTransaction(rnd *rand.Rand) string {
	from, to, amount := 1+rnd.IntN(accounts), 1+rnd.IntN(accounts), 1+rnd.IntN(3)
	debit := fmt.Sprintf("UPDATE checking SET balance = balance - %d WHERE id = %d; ", amount, from)
	credit := fmt.Sprintf("UPDATE savings SET balance = balance + %[1]d WHERE id = %[2]d; INSERT INTO moves VALUES (%[2]d, %[1]d); ", amount, to)
	switch rnd.IntN(20) {
	case 0:
		return debit + "ROLLBACK; BEGIN; "
	case 1:
		return debit + "SAVEPOINT s; " + debit + "ROLLBACK TO s; " + credit
	case 2:
		return "SET LOCAL synchronous_commit = off; " + debit + credit
	case 3: // it commits after others that began later
		return debit + "SELECT pg_sleep(0.02); " + credit
	case 4, 5: // replaces rows that can be equal with their sum
		return fmt.Sprintf("WITH gone AS (DELETE FROM moves WHERE account %% 50 = %[1]d RETURNING amount) "+
			"INSERT INTO moves SELECT %[1]d, coalesce(sum(amount), 0) FROM gone; ", to%50)
	case 6:
		return fmt.Sprintf("DELETE FROM letters WHERE account %% 20 = %d; "+
			"INSERT INTO letters VALUES (nextval('ids'), %d, repeat('%[2]d', 5000)); ", to%20, from)
	case 7: // changes keys, and leaves the large values alone
		return fmt.Sprintf("UPDATE letters SET id = nextval('ids') WHERE account %% 5 = %d; ", to%5)
	case 8:
		return "UPDATE checking SET balance = balance + 1 - 2 * (id % 2) WHERE id <= 100; "
	}
	return debit + credit
}

// books is the row of booksView.
type books struct{ Money, Unexplained, Accounts, Round int64 }

func (b books) balanced() bool { return b == books{Accounts: 2 * accounts, Round: b.Round} }

// booksReader implements server.RowWriter for booksView.
type booksReader struct {
	txid    batch.Txid
	columns []state.Column
	rows    []books
}

func (r *booksReader) Begin(txid batch.Txid, columns []state.Column) error {
	r.txid, r.columns = txid, columns
	return nil
}

func (r *booksReader) Row(values []value.Value) error {
	of := func(name string) int64 {
		i := slices.IndexFunc(r.columns, func(c state.Column) bool { return c.Name == name })
		if values[i].IsNull() {
			return -1
		}
		return values[i].Int()
	}
	r.rows = append(r.rows, books{of("money"), of("unexplained"), of("accounts"), of("round")})
	return nil
}

// soak is a bank with two processes of tridentd, each with a data directory of its own.
type soak struct {
	*e2e.Replicated
	proxy     *testenv.Proxy // between them and the bank
	nodes     [2]*e2e.Job
	processes [2]*e2e.Process

	commits, reads, sinkReads atomic.Int64
	round                     [2]atomic.Int64 // the latest that was read from each node
}

func newSoak(t *testing.T) *soak {
	s := &soak{Replicated: e2e.OwnReplicated(t, createBank)}
	s.proxy = testenv.NewProxy(t, s.Server.Addr(t))
	s.PipelineURL = testenv.Through(t, s.URL, s.proxy)
	// The journal is on another server, so that the ledger can be verified without the bank.
	settings := fmt.Sprintf("SET ledger.postgres.url = '%s'; SET ledger.postgres.lease = '1s'; "+
		"SET connections.postgres.check_every = '200ms';", testenv.Postgres(t).Database(t))
	s.Declare(settings, []string{checkingTable, savingsTable, movesTable, lettersTable, roundsTable},
		"books", booksView, "wealth", wealthView,
		"moved", "SELECT account, amount, count(*) AS n FROM moves GROUP BY 1, 2",
		"mail", "SELECT id, account, md5(body) AS digest FROM letters",
		"untouched", "SELECT id FROM savings s WHERE NOT EXISTS (SELECT FROM moves WHERE account = s.id)")
	text, err := os.ReadFile(s.File)
	if err != nil {
		t.Fatal(err)
	}
	s.Put("shop.sql", string(text)+`
		CREATE TABLE books_copy (id int PRIMARY KEY, money bigint, unexplained bigint, accounts bigint, round int) WITH (connector = 'postgres', table = 'books_copy');
		INSERT INTO books_copy SELECT * FROM books;
		CREATE TABLE wealth_copy (id int PRIMARY KEY, total bigint) WITH (connector = 'postgres', table = 'wealth_copy');
		INSERT INTO wealth_copy SELECT * FROM wealth;`)
	s.nodes = [2]*e2e.Job{s.Job, s.Elsewhere()}
	return s
}

func (s *soak) startNode(i int) { s.processes[i] = s.nodes[i].Spawn(s.RunArgs("--standby")...) }

func (s *soak) killNode(i int) {
	s.T.Helper()
	s.checkAlive()
	s.processes[i].Signal(os.Kill)
	s.processes[i].Exit(e2e.Patience)
	s.processes[i] = nil
}

// checkAlive fails if a process has ended by itself. None of the faults is a reason for that.
func (s *soak) checkAlive() {
	s.T.Helper()
	for _, p := range s.processes {
		if p == nil {
			continue
		}
		select {
		case <-p.Done:
			s.T.Fatalf("a process has ended:\n%s", p.Log.String())
		default:
		}
	}
}

// leader waits until a node leads, and returns its index.
func (s *soak) leader() (i int) {
	s.T.Helper()
	s.Until("a node leads", func() bool {
		s.checkAlive()
		i = slices.IndexFunc(s.nodes[:], func(j *e2e.Job) bool {
			st, ok := j.Status()
			return ok && st.Role == "leader"
		})
		return i >= 0
	})
	return i
}

func (s *soak) write(ctx context.Context, rnd *rand.Rand) {
	s.Repeat(ctx, 10*time.Millisecond, func(c *pgx.Conn) error {
		// A transaction that is interrupted could commit after the test has taken the writers to be finished.
		_, err := c.PgConn().Exec(context.WithoutCancel(ctx), "BEGIN; "+bankTransaction(rnd)+"COMMIT").ReadAll()
		if err == nil {
			s.commits.Add(1)
		}
		return err
	})
}

// readSink checks the invariant in the sink's table.
func (s *soak) readSink(ctx context.Context) {
	s.Repeat(ctx, 20*time.Millisecond, func(c *pgx.Conn) error {
		var b books
		err := c.QueryRow(ctx, "SELECT money, unexplained, accounts, round FROM books_copy").Scan(&b.Money, &b.Unexplained, &b.Accounts, &b.Round)
		_, hasNull := errors.AsType[pgx.ScanArgError](err)
		switch {
		case errors.Is(err, pgx.ErrNoRows):
			return nil
		case hasNull || err == nil && !b.balanced():
			s.T.Errorf("the sink has %+v (%v)", b, err)
		case err == nil:
			s.sinkReads.Add(1)
		}
		return err
	})
}

// readView checks the invariant in each answer of a node. It gets none while that is down or loading.
func (s *soak) readView(ctx context.Context, node int) {
	for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		client, err := server.Dial(s.nodes[node].Store())
		if err != nil {
			continue
		}
		var got booksReader
		err = client.Query(ctx, "books", nil, &got)
		client.Close()
		switch {
		case err != nil:
		case len(got.rows) != 1 || !got.rows[0].balanced():
			s.T.Errorf("node %d has %+v at txid %d", node, got.rows, got.txid)
			return
		default:
			s.reads.Add(1)
			s.round[node].Store(got.rows[0].Round)
		}
	}
}

// advances waits until the writers have committed more, and both nodes show that.
func (s *soak) advances(round int) {
	s.T.Helper()
	before := s.commits.Load()
	s.Until("the writers commit", func() bool { return s.commits.Load() >= before+20 })
	s.SQL(fmt.Sprintf("INSERT INTO rounds VALUES (%d)", round))
	s.Until(fmt.Sprintf("both nodes show round %d", round), func() bool {
		s.checkAlive()
		return s.T.Failed() || min(s.round[0].Load(), s.round[1].Load()) == int64(round)
	})
	if s.T.Failed() {
		s.T.FailNow()
	}
}

var soakPasses = flag.Int("soak.passes", 25, "how often the long form of TestPostgresSoak injects each fault")

type soakFault struct {
	name   string
	inject func()
}

// faults returns one fault of each kind, and in the long form also their variants and combinations.
func (s *soak) faults(rnd *rand.Rand) []soakFault {
	basic := []soakFault{
		{"tables are resynced, and then compared", func() {
			leader := s.nodes[s.leader()]
			leader.Does("resync", "savings", "moves", "letters")
			leader.Does("resync", "--dry-run") // it waits for the resync
		}},
		{"the standby takes over", func() {
			old := s.leader()
			s.killNode(old)
			s.leader()
			s.startNode(old)
		}},
		{"the server crashes", func() {
			s.Server.Kill(s.T)
			s.Server.Start(s.T)
		}},
		{"replies are lost, and the connections are cut", func() {
			s.proxy.SwallowReplies(true)
			before := s.commits.Load()
			s.Until("the writers commit", func() bool { return s.commits.Load() >= before+10 })
			s.proxy.Refuse()
			s.proxy.SwallowReplies(false)
			s.proxy.Accept(s.T)
		}},
	}
	if !testenv.Full() {
		return basic
	}
	return append(basic, []soakFault{
		{"the connections are cut", s.proxy.Cut},
		{"the leader is killed during a resync", func() {
			old, before := s.leader(), s.commits.Load()
			s.nodes[old].Does("resync", "checking", "moves")
			later := before + rnd.Int64N(100)
			s.Until("the writers commit", func() bool { return s.commits.Load() >= later })
			s.killNode(old)
			s.startNode(old)
		}},
		{"both nodes are killed, and one loses its disk", func() {
			old := s.leader()
			s.killNode(1 - old)
			s.killNode(old)
			s.Removes(s.nodes[old].Store())
			s.startNode(old)
			s.startNode(1 - old)
		}},
		{"the server restarts", func() {
			s.Server.Stop(s.T)
			s.Server.Start(s.T)
		}},
		{"the server and the leader crash", func() {
			old := s.leader()
			s.Server.Kill(s.T)
			s.killNode(old)
			s.startNode(old)
			s.Server.Start(s.T)
		}},
		{"the leader is killed during a large transaction", func() {
			old := s.leader()
			s.SQL(`INSERT INTO moves SELECT i % 500, 1 - 2 * (i % 2) FROM generate_series(1, 2000) i;
				INSERT INTO letters SELECT nextval('ids'), i, repeat(md5(i::text), 400) FROM generate_series(1, 500) i`)
			s.killNode(old)
			s.startNode(old)
		}},
	}...)
}

// TestPostgresSoak runs concurrent transactions through every kind of fault, and reads an invariant across tables throughout.
func TestPostgresSoak(t *testing.T) {
	t.Parallel()
	passes, seed := 1, testenv.Seeds(t, 1)[0]
	if testenv.Full() {
		passes = *soakPasses
	}
	s, rnd := newSoak(t), rand.New(rand.NewPCG(seed, 0))
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer func() {
		cancel()
		clients.Wait()
		for i, p := range s.processes {
			if t.Failed() && p != nil {
				t.Logf("node %d:\n%s", i, p.Log.String())
			}
		}
		s.Server.Start(t) // for the cleanup
	}()
	for writer := range uint64(3) {
		clients.Go(func() { s.write(ctx, rand.New(rand.NewPCG(seed, 1+writer))) })
	}
	clients.Go(func() { s.readSink(ctx) })
	for node := range s.nodes {
		clients.Go(func() { s.readView(ctx, node) })
	}

	// The first process is killed as soon as it has a slot, which is about when it copies the tables.
	s.startNode(0)
	s.UntilTrue("SELECT count(*) > 0 FROM " + e2e.OurSlots)
	s.killNode(0)
	s.startNode(0)
	s.startNode(1)
	round, faults := 1, s.faults(rnd)
	s.advances(round)
	for range passes {
		for _, i := range rnd.Perm(len(faults)) {
			t.Logf("round %d: %s", round, faults[i].name)
			faults[i].inject()
			round++
			s.advances(round)
		}
	}
	cancel()
	clients.Wait()
	t.Logf("%d transactions, %d reads of the view and %d of the sink", s.commits.Load(), s.reads.Load(), s.sinkReads.Load())
	if s.sinkReads.Load() == 0 {
		t.Error("the sink was never read")
	}

	leader := s.leader()
	s.killNode(1 - leader)
	s.killNode(leader)
	s.CatchesUp()
	for table, query := range map[string]string{"books_copy": booksView, "wealth_copy": wealthView} {
		if got, want := s.Answer("TABLE "+table), s.Answer(query); !slices.Equal(got, want) {
			t.Errorf("sink %s:\n got %.2000s\nwant %.2000s", table, fmt.Sprint(got), fmt.Sprint(want))
		}
	}
	s.Slot() // there is only one
	s.Server.Kill(t)
	s.Tells(s.Elsewhere().Does("replay", "--verify"), "final state equal")
}
