//go:build realsql

package sqldiff

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/internal/base/pgport"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/operate/adhoc"
	"github.com/tridentd/tridentd/internal/operate/pgserve"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/pebblestate"
)

// servedStore is a pipeline that has ended. Its sessions never wait for a txid.
type servedStore struct {
	query.Pipeline
	engine *adhoc.Engine
	db     *pebblestate.DB
}

func (s *servedStore) ReadSQL() (query.SQL, *pebblestate.Snapshot, error) {
	snap, err := s.db.Snapshot()
	return s.engine, snap, err
}

func (*servedStore) Budget() *quota.Pool                              { return query.NewBudget(0) }
func (*servedStore) MemoryLimit() int64                               { return 0 }
func (*servedStore) Staleness(context.Context, bool) staleness.Report { return staleness.Report{} }

func (*servedStore) IsStandby() bool     { return false }
func (*servedStore) FileWarning() string { return "" }

func (*servedStore) Speller() phrase.Speller { return phrase.Speller{} }

// serve runs the first batches of a pipeline, and returns a session that reads it.
func serve(t *testing.T, text string, steps []scripted.Step) *pgconn.PgConn {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	pl := compile(t, text)
	script, err := scripted.NewScript(pl, "p", nil, steps)
	check(err)
	db, err := scripted.OpenMemory(t.Context(), pl)
	check(err)
	t.Cleanup(func() { check(db.Close()) })
	check(script.Input().Run(t.Context(), script.Plan(pl), db, scripted.Circumstances{Procs: 1, Pending: 1}))
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	store := &servedStore{engine: adhoc.New(query.NewAnswers(pl), query.SQLOptions{}), db: db}
	t.Cleanup(pgserve.Serve(l, pgport.Config{Logger: hclog.NewNullLogger()}, store).Close)
	conn, err := pgconn.Connect(t.Context(), "postgres://reader@"+l.Addr().String()+"/p?sslmode=disable")
	check(err)
	t.Cleanup(func() { _ = conn.Conn().Close() })
	return conn
}

// overTheWire prepares a query, and returns its description and the bytes of its rows in a format.
func overTheWire(t *testing.T, conn *pgconn.PgConn, text string, args [][]byte, format int16) (types string, rows []string) {
	described, err := conn.Prepare(t.Context(), "", text, nil)
	if err != nil {
		t.Fatalf("%s: %v\n%s", conn.ParameterStatus("server_version"), err, text)
	}
	const firstOwnOID = 16384 // from which they differ between databases
	for _, f := range described.Fields {
		types += fmt.Sprintf("%s %d/%d/%d, ", f.Name, min(f.DataTypeOID, firstOwnOID), f.DataTypeSize, f.TypeModifier)
	}
	for _, oid := range described.ParamOIDs {
		types += fmt.Sprintf("$ %d, ", min(oid, firstOwnOID))
	}
	result := conn.ExecPrepared(t.Context(), "", args, []int16{format}, []int16{format}).Read()
	if result.Err != nil {
		t.Fatalf("%s: %v\n%s with %q", conn.ParameterStatus("server_version"), result.Err, text, args)
	}
	for _, row := range result.Rows {
		var cells []string
		for _, cell := range row {
			cells = append(cells, cellText(fmt.Sprintf("%q", cell), cell == nil))
		}
		rows = append(rows, fmt.Sprint(cells))
	}
	return types, rows
}

// inBinary has PostgreSQL convert the arguments of a query.
func inBinary(t *testing.T, pg *pgconn.PgConn, text string, args [][]byte) (all [][]byte) {
	described, err := pg.Prepare(t.Context(), "", text, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := range args {
		result := pg.ExecParams(t.Context(), "SELECT $1", args[i:i+1], described.ParamOIDs[i:i+1], nil, []int16{1}).Read()
		if result.Err != nil {
			t.Fatal(result.Err)
		}
		all = append(all, result.Rows[0][0])
	}
	return all
}

// readsStream matches a query that may read a table without a key, whose rows are not stored.
var readsStream = regexp.MustCompile(`\b[etu]\b`)

// Through the protocol, queries have PostgreSQL's types and bytes, in text and in binary. The queries are those that
// use keys and indexes with parameters, and random ones.
func TestProtocol(t *testing.T) {
	t.Parallel()
	n := *seeds
	if n == 0 {
		n = 3
		if testenv.Full() {
			n = 200
		}
	}
	pg := newOracle(t)
	for _, seed := range chosenSeeds(t, n) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := newIndexedCase(t, pg, rand.New(rand.NewPCG(seed, 6)))
			for step := range 5 {
				c.moveTo(step)
			}
			ours := serve(t, c.text, c.history.steps[:5])
			for range 40 {
				q := c.read()
				compareOverTheWire(t, ours, pg.PgConn(), q.text(""), q.args, q.ordered)
			}
			for _, v := range newViews(c.Rand, 60) {
				if v.oracle == "" && !readsStream.MatchString(v.query) {
					compareOverTheWire(t, ours, pg.PgConn(), v.query, nil, false)
				}
			}
		})
	}
}

func compareOverTheWire(t *testing.T, ours, pg *pgconn.PgConn, text string, arguments []string, ordered bool) {
	var args [][]byte
	for _, a := range arguments {
		args = append(args, append([]byte{}, a...))
	}
	for format, args := range [][][]byte{args, inBinary(t, pg, text, args)} {
		gotTypes, got := overTheWire(t, ours, text, args, int16(format))
		wantTypes, want := overTheWire(t, pg, text, args, int16(format))
		if !ordered {
			slices.Sort(got)
			slices.Sort(want)
		}
		if gotTypes != wantTypes || !slices.Equal(got, want) {
			t.Errorf("%s with %q in format %d\n got %s%s\nwant %s%s", text, arguments, format, gotTypes, got, wantTypes, want)
		}
	}
}
