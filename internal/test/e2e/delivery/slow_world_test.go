//go:build realsql

package delivery_test

import (
	"bytes"
	"database/sql/driver"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"modernc.org/sqlite"

	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink/httpsink"
)

// rowMark begins the key of each row, so that a connection can count rows in any protocol.
const rowMark = "row-"

// slowLoad returns the size of a backlog, and the time that a destination takes for each row.
func slowLoad() (rows int, perRow time.Duration) {
	if testenv.Full() {
		return 60_000, time.Millisecond
	}
	return 5000, 50 * time.Microsecond
}

// The pipeline's process is this test binary, so triggers in SQLite can call the function too. Other processes cannot
// see uncommitted rows, so it shows their number as the size of the file that its argument names.
func init() {
	var rows bottleneck
	sqlite.MustRegisterScalarFunction("take_time", 1, func(_ *sqlite.FunctionContext, args []driver.Value) (driver.Value, error) {
		const step = 1000
		rows.pass(1)
		if n := rows.passed.Load(); n%step == 0 {
			return int64(0), os.WriteFile(args[0].(string), make([]byte, n), 0o600)
		}
		return int64(0), nil
	})
}

// bottleneck lets rows pass at the speed of slowLoad, and counts them.
type bottleneck struct {
	passed atomic.Int64

	mu   sync.Mutex
	owed time.Duration // a short sleep would take much longer than requested
}

func (b *bottleneck) pass(rows int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, perRow := slowLoad()
	b.owed += time.Duration(rows) * perRow
	if b.owed >= 10*time.Millisecond {
		time.Sleep(b.owed)
		b.owed = 0
	}
	b.passed.Add(int64(rows))
}

// listen returns a listener whose connections receive rows through the bottleneck.
func (b *bottleneck) listen(t *testing.T) net.Listener { return slowListener{testenv.Listen(t), b} }

// proxy returns the address of a proxy that forwards rows through the bottleneck.
func (b *bottleneck) proxy(t *testing.T, target string) string {
	listener := b.listen(t)
	t.Cleanup(func() { listener.Close() })
	forward := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", target)
		if err != nil {
			return
		}
		defer server.Close()
		go io.Copy(client, server)
		io.Copy(server, client)
	}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go forward(client)
		}
	}()
	return listener.Addr().String()
}

type slowListener struct {
	net.Listener
	rows *bottleneck
}

func (l slowListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return slowConn{c, l.rows}, err
}

type slowConn struct {
	net.Conn
	rows *bottleneck
}

func (c slowConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b[:min(len(b), 4<<10)])
	if rows := bytes.Count(b[:n], []byte(rowMark)); rows > 0 {
		c.rows.pass(rows)
	}
	return n, err
}

// slowService takes rows through a bottleneck, and deduplicates requests by their idempotency key. Its gateway answers
// 504 to a request that would take more than three seconds.
type slowService struct {
	bottleneck
	url string

	taking sync.Mutex
	seen   map[string]bool
	keys   []string
}

func newSlowService(t *testing.T) *slowService {
	s := &slowService{seen: map[string]bool{}}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

func (s *slowService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	var rows []struct{ K string }
	if err != nil || json.Unmarshal([]byte("["+string(bytes.Trim(body, "[]"))+"]"), &rows) != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	s.taking.Lock()
	defer s.taking.Unlock()
	_, perRow := slowLoad()
	isFirst := len(s.seen) == 0
	// The first request has a fixed limit, so that a large one also fails in the short form of the test.
	if time.Duration(len(rows))*perRow > 3*time.Second || isFirst && len(rows) > 3000 {
		w.WriteHeader(http.StatusGatewayTimeout)
		return
	}
	s.pass(len(rows))
	key := r.Header.Get(httpsink.KeyHeader)
	if s.seen[key] {
		return
	}
	s.seen[key] = true
	for _, row := range rows {
		s.keys = append(s.keys, row.K)
	}
}

func (s *slowService) taken() []string {
	s.taking.Lock()
	defer s.taking.Unlock()
	return s.keys
}
