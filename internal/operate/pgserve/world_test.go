package pgserve

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/pgport"
	"github.com/tridentd/tridentd/internal/operate/backend"
	"github.com/tridentd/tridentd/spec"
)

// These statements are valid in PostgreSQL too.
const (
	moodType    = `CREATE TYPE mood AS ENUM ('sad', 'ok')`
	ordersTable = `CREATE TABLE orders (id bigint PRIMARY KEY, customer varchar(10), amount numeric(12,2), at timestamptz,
  tags text[], mood mood)`
	revenueQuery = `SELECT customer, count(*) AS n, sum(amount) AS total FROM orders GROUP BY customer`
	firstOrders  = 30
)

const shopFile = moodType + `;
` + ordersTable + ` WITH (connector = 'file', paths = 'orders.jsonl', format = 'json');
CREATE MATERIALIZED VIEW revenue AS ` + revenueQuery + `;
CREATE SCHEMA sales;
CREATE VIEW sales."Big Orders" AS SELECT id, amount FROM orders WHERE amount > 50;
CREATE INDEX by_total ON revenue (total DESC, customer NULLS FIRST);
`

func orderRecord(id int) string {
	return fmt.Sprintf(`{"id": %d, "customer": "c%d", "amount": %d.5, "at": "2026-07-01T12:00:%02d.25Z", "tags": ["a b", null], "mood": "ok"}`,
		id, id%3, 2*id, id%60)
}

// world is a running pipeline.
type world struct {
	testing.TB
	h       *engine.Handle
	backend *backend.Backend
	orders  *os.File
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (w *world) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func newWorld(tb testing.TB) *world { return worldOf(tb, "shop.sql", shopFile) }

// worldOf runs a pipeline that reads orders.jsonl, and waits until it has the first orders.
func worldOf(tb testing.TB, name, text string) *world {
	w, dir := &world{TB: tb}, tb.TempDir()
	w.orders = must(os.Create(filepath.Join(dir, "orders.jsonl")))
	tb.Cleanup(func() { w.check(w.orders.Close()) })
	for id := 1; id <= firstOrders; id++ {
		w.order(id)
	}
	file := must(spec.Parse(name, []byte(text), spec.Options{Dir: dir}))
	w.h = must(engine.Start(context.WithoutCancel(tb.Context()), engine.Wrap(must(file.Plan())), engine.Options{DataDir: dir}))
	w.backend = backend.New(w.h, w.h.Drain)
	tb.Cleanup(func() {
		if held, _ := w.backend.Budget().Usage(); held != 0 {
			tb.Errorf("readers that have ended hold %d bytes", held)
		}
		w.backend.Close()
		w.h.Drain()
		w.check(w.h.Wait())
	})
	w.check(w.backend.AwaitSources(tb.Context())) // the sources may not be open yet
	return w
}

func (w *world) order(id int) { must(w.orders.WriteString(orderRecord(id) + "\n")) }

func (w *world) await(what string, happened func() bool) {
	w.Helper()
	for end := time.Now().Add(time.Minute); !happened(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			w.Fatalf("waited in vain until %s", what)
		}
	}
}

// serve starts a server without tokens. change, if set, replaces some of its limits.
func (w *world) serve(change func(*limits)) *server {
	l := defaultLimits
	if change != nil {
		change(&l)
	}
	// A scriptedConn has no socket, and so no user.
	s := newServer(pgport.Config{Pipeline: "shop", Version: "test", AllowLocalUsers: true, Logger: hclog.NewNullLogger()}, w.backend, l)
	s.start(must(net.Listen("tcp", "127.0.0.1:0")))
	w.Cleanup(func() {
		s.Close()
		if used := s.memory.used.Load(); used != 0 {
			w.Errorf("sessions that have ended hold %d bytes", used)
		}
	})
	return s
}

func (s *server) url() string {
	return "postgres://reader@" + s.listener.Addr().String() + "/shop?sslmode=disable"
}

// client sends messages, and describes the answers as text.
type client struct {
	testing.TB
	*pgconn.HijackedConn
}

func connect(tb testing.TB, url string) *client {
	tb.Helper()
	conn, err := pgconn.Connect(tb.Context(), url)
	if err != nil {
		tb.Fatal(err)
	}
	c := &client{tb, must(conn.Hijack())}
	tb.Cleanup(func() { _ = c.Conn.Close() })
	return c
}

func (c *client) send(messages ...pgproto3.FrontendMessage) {
	c.Helper()
	for _, m := range messages {
		c.Frontend.Send(m)
	}
	if err := c.Frontend.Flush(); err != nil {
		c.Fatal(err)
	}
}

// answers reads up to a ReadyForQuery, or to the end of the connection.
func (c *client) answers() (lines []string) {
	for {
		_ = c.Conn.SetReadDeadline(time.Now().Add(time.Minute)) // Receive reports a closed connection
		m, err := c.Frontend.Receive()
		if os.IsTimeout(err) {
			c.Fatalf("no answer after %q", lines)
		} else if err != nil {
			return append(lines, "closed")
		}
		lines = append(lines, describe(m))
		if _, ready := m.(*pgproto3.ReadyForQuery); ready {
			return lines
		}
	}
}

func describe(m pgproto3.BackendMessage) string {
	switch m := m.(type) {
	case *pgproto3.RowDescription:
		text := "columns"
		for _, f := range m.Fields {
			text += fmt.Sprintf(" %s:%d/%d/%d/%d", f.Name, f.DataTypeOID, f.DataTypeSize, f.TypeModifier, f.Format)
		}
		return text
	case *pgproto3.DataRow:
		var values []string
		for _, v := range m.Values {
			if v == nil {
				values = append(values, "NULL")
			} else {
				values = append(values, fmt.Sprintf("%q", v))
			}
		}
		return strings.Join(values, ",")
	case *pgproto3.CommandComplete:
		return string(m.CommandTag)
	case *pgproto3.ErrorResponse:
		return m.Severity + " " + m.Code
	case *pgproto3.NoticeResponse:
		return m.Severity + " " + m.Code
	case *pgproto3.ReadyForQuery:
		return "ready " + string(m.TxStatus)
	case *pgproto3.CopyData:
		return fmt.Sprintf("%q", m.Data)
	}
	return strings.TrimPrefix(fmt.Sprintf("%T%v", m, m), "*pgproto3.")
}

// ask sends a simple query, and returns its answers without the description of the columns.
func (c *client) ask(text string) string {
	c.Helper()
	c.send(&pgproto3.Query{String: text})
	return c.result()
}

func (c *client) result() string {
	var kept []string
	for _, line := range c.answers() {
		if !strings.HasPrefix(line, "columns") {
			kept = append(kept, line)
		}
	}
	return strings.Join(kept, "; ")
}

func (c *client) expect(text, want string) {
	c.Helper()
	if got := c.ask(text); got != want {
		c.Errorf("%.200s\n got %.300s\nwant %s", text, got, want)
	}
}

func (c *client) expectResult(want string) {
	c.Helper()
	if got := c.result(); got != want {
		c.Errorf("got %.300s, want %s", got, want)
	}
}
