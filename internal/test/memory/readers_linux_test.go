//go:build !race

package memory

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/tridentd/tridentd/internal/base/quota"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

const servedStates = `
sources:
  wide_in: {file: {paths: [wide.jsonl]}, decode: json, types: {id: int, body: string}}
  narrow_in: {file: {paths: [narrow.jsonl]}, decode: json, types: {id: int, body: string}}
  ticks_in: {file: {paths: [ticks.jsonl]}, decode: json, types: {id: int, body: string}}
states:
  wide: {latest: {from: wide_in, key: id, fields: [body]}}
  narrow: {latest: {from: narrow_in, key: id, fields: [body]}}
  ticks: {latest: {from: ticks_in, key: id, fields: [body]}}
`

// served is a pipeline with the states wide and narrow, whose ids count from 0, and a process that serves them.
type served struct {
	*pipeline
	wideRows, width, narrowRows int
	ticks                       int // the rows that commit has added
	httpAddr, pgAddr            string
}

func record(id, width int) string {
	return fmt.Sprintf(`{"id": %d, "body": "%s%08[1]d"}`, id, strings.Repeat("x", width-8))
}

// newServed loads the states under a limit that is ample, because only the readers are measured.
func newServed(t *testing.T, wideRows, width, narrowRows int) *served {
	s := &served{pipeline: newPipeline(t, servedStates), wideRows: wideRows, width: width, narrowRows: narrowRows}
	s.add("wide.jsonl", wideRows, func(id int) string { return record(id, width) })
	s.add("narrow.jsonl", narrowRows, func(id int) string { return record(id, 100) })
	s.add("ticks.jsonl", 1, func(id int) string { return record(id, 100) })
	s.setLimit(512 << 20)
	s.run()
	return s
}

// during calls read while a process serves the states, and checks the peak memory of that process.
func (s *served) during(name string, limit int, read func()) {
	s.setLimit(limit)
	cmd := s.prepare("run", "--listen", "127.0.0.1:0", "--pg-listen", "127.0.0.1:0")
	var log bytes.Buffer
	cmd.Stderr = &log
	must(0, cmd.Start())
	s.awaitListeners()
	read()
	must(0, cmd.Process.Signal(syscall.SIGTERM))
	if err := cmd.Wait(); err != nil {
		s.t.Fatalf("%s: %v\n%.4000s", name, err, &log)
	}
	s.checkPeak(name, cmd)
}

// awaitListeners sets the addresses, once the process answers queries.
func (s *served) awaitListeners() {
	var out []byte
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if len(must(filepath.Glob(filepath.Join(s.dir, "data", s.name, "*.sock")))) == 0 {
			continue // the command would open the store itself
		}
		out, _ = s.prepare("status", "--format", "json").Output() // it fails until the pipeline is ready
		var status server.Status
		if json.Unmarshal(out, &status) != nil || status.Postgres == nil {
			continue
		}
		s.httpAddr, s.pgAddr = status.Listen, status.Postgres.Listen
		if s.overPostgres("SELECT 1") == outcome(1, 1) {
			return
		}
	}
	s.t.Fatalf("the process does not serve: %s", out)
}

func (s *served) connect() (*pgconn.PgConn, error) {
	return pgconn.Connect(s.t.Context(), "postgres://reader@"+s.pgAddr+"/test?sslmode=disable")
}

// A result is described by its number of rows, and the end of its last value.
func outcome(rows int, last any) string {
	text := fmt.Sprint(last)
	return fmt.Sprintf("%d rows to %s", rows, text[max(len(text)-8, 0):])
}

func bodyEnd(id int) string { return fmt.Sprintf("%08d", id) }

const tooLarge = "too large"

func (s *served) overPostgres(text string) string {
	conn, err := s.connect()
	if err != nil {
		return err.Error()
	}
	defer conn.Close(s.t.Context())
	rows, last := 0, ""
	result := conn.ExecParams(s.t.Context(), text, nil, nil, nil, nil)
	for ; result.NextRow(); rows++ {
		last = string(result.Values()[len(result.Values())-1])
	}
	_, err = result.Close()
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Code == "53200" {
		return tooLarge
	} else if err != nil {
		return err.Error()
	}
	return outcome(rows, last)
}

func (s *served) overHTTP(text string) string {
	return outcomeOfCSV(http.Post("http://"+s.httpAddr+"/api/v1/sql?format=csv&_timeout=10m", "application/sql", strings.NewReader(text)))
}

func outcomeOfCSV(response *http.Response, err error) string {
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		body := string(must(io.ReadAll(response.Body)))
		if strings.Contains(body, quota.ErrMemory.Error()) {
			return tooLarge
		}
		return body
	}
	records, last := csv.NewReader(response.Body), ""
	for rows := -1; ; rows++ { // the first has the names
		fields, err := records.Read()
		if err == io.EOF {
			return outcome(rows, last)
		} else if err != nil {
			return err.Error()
		}
		last = fields[len(fields)-1]
	}
}

// stall sends a query, and never reads its result.
func (s *served) stall(text string, overHTTP bool) net.Conn {
	if overHTTP {
		conn := must(net.Dial("tcp", s.httpAddr))
		must(fmt.Fprintf(conn, "GET /api/v1/sql?_timeout=10m&q=%s HTTP/1.1\r\nHost: %s\r\n\r\n", url.QueryEscape(text), s.httpAddr))
		return conn
	}
	conn := must(must(s.connect()).Hijack())
	conn.Frontend.Send(&pgproto3.Query{String: text})
	must(0, conn.Frontend.Flush())
	return conn.Conn
}

type read struct{ text, want string }

func (s *served) expect(q read, ask func(string) string) {
	if got := ask(q.text); got != q.want {
		s.t.Errorf("%.200s: got %.300s, want %s", q.text, got, q.want)
	}
}

func (s *served) atOnce(clients int, q read) {
	var all sync.WaitGroup
	for range clients {
		all.Go(func() { s.expect(q, s.overPostgres) })
	}
	all.Wait()
}

var firstWide = read{"SELECT id, body FROM wide ORDER BY id LIMIT 1", outcome(1, bodyEnd(0))}

func countOfSeries(n int) read {
	return read{fmt.Sprintf("SELECT count(*) FROM generate_series(1, %d)", n), outcome(1, n)}
}

func sortOfValues(n, size int) read {
	const text = "SELECT repeat('x', %d) || lpad(i::text, 8, '0') FROM generate_series(1, %d) i ORDER BY 1 DESC"
	return read{fmt.Sprintf(text, size, n), outcome(n, bodyEnd(1))}
}

func repeatedValue(columns, size int) read {
	return read{fmt.Sprintf("SELECT %s 7 FROM repeat('x', %d) x", strings.Repeat("x, ", columns), size), outcome(1, 7)}
}

// Each of these reads is several times as large as the limit of a full run.
func TestHeavyReads(t *testing.T) {
	scale := 20
	if testenv.Full() {
		scale = 1
	}
	s := newServed(t, 600/scale, 1_000_000/scale, 1)
	s.during("the first of large rows", 128<<20, func() { s.atOnce(1, firstWide) })
	s = newServed(t, 600/scale, 500_000/scale, 100_000/scale)
	count := read{"SELECT count(*) FROM narrow", outcome(1, s.narrowRows)}
	s.during("ten such clients", 256<<20, func() { s.atOnce(10, firstWide) })
	s.during("series", 256<<20, func() { s.atOnce(20, countOfSeries(1_000_000/scale)) })
	s.during("a sort of large values", 256<<20, func() { s.atOnce(1, sortOfValues(69, 10_000_000/scale/scale)) })
	s.during("a value in many columns", 256<<20, func() { s.atOnce(1, repeatedValue(40, 10_000_000/scale)) })
	s.during("large values behind stalled clients", 256<<20, func() {
		large := repeatedValue(1, 15_000_000/scale)
		for _, overHTTP := range []bool{true, false} {
			conn := s.stall(large.text, overHTTP)
			defer conn.Close()
			must(io.ReadFull(conn, make([]byte, 1000)))
			s.expect(large, s.overHTTP)
		}
	})
	s.during("counts beside stalled clients", 256<<20, func() {
		for range 60 / scale {
			defer s.stall("TABLE narrow", false).Close()
		}
		s.atOnce(100/scale, count)
	})
}

// randomReads returns queries with their results, which do not depend on the other readers.
func (s *served) randomReads(r *rand.Rand) []read {
	n, w, large := s.narrowRows/2+r.IntN(s.narrowRows/2), 1+r.IntN(s.wideRows), 1+r.IntN(s.limit/32)
	narrow, wide := fmt.Sprintf("(SELECT * FROM narrow WHERE id < %d)", n), fmt.Sprintf("(SELECT * FROM wide WHERE id < %d)", w)
	var pairs []string
	for id := range n / 20 {
		pairs = append(pairs, fmt.Sprintf("(%d, 100)", id))
	}
	return []read{
		firstWide, countOfSeries(10 * n), sortOfValues(5, large), repeatedValue(8, large/8),
		{"SELECT * FROM " + wide + " w ORDER BY body DESC", outcome(w, bodyEnd(0))},
		{"SELECT * FROM " + narrow + " n ORDER BY body DESC", outcome(n, bodyEnd(0))},
		{"SELECT count(*) FROM " + wide + " a JOIN " + wide + " b USING (body)", outcome(1, w)},
		{"SELECT count(*) FROM " + narrow + " a JOIN narrow b USING (body)", outcome(1, n)},
		{"SELECT count(m) FROM (SELECT max(body) AS m FROM " + wide + " w GROUP BY id) g", outcome(1, w)},
		{"SELECT count(*) FROM (SELECT DISTINCT body FROM " + narrow + " n) g", outcome(1, n)},
		{"SELECT length(string_agg(body, '')) FROM " + narrow + " n", outcome(1, 100*n)},
		{"SELECT count(l) FROM (SELECT lag(body) OVER (ORDER BY -id) AS l FROM " + wide + " w) o", outcome(1, w-1)},
		{"SELECT count(*) FROM narrow WHERE (id, length(body)) IN (" + strings.Join(pairs, ", ") + ")", outcome(1, len(pairs))},
		{"SELECT cardinality(string_to_array(body, NULL)) FROM wide WHERE id = 0", outcome(1, s.width)},
		{"WITH RECURSIVE r AS (SELECT id FROM " + narrow + " n UNION SELECT id / 2 FROM r) SELECT count(*) FROM r", outcome(1, n)},
		{"WITH RECURSIVE r(n, s) AS (SELECT 1, repeat('x', 99999) UNION SELECT n + 1, s FROM r) SELECT count(*) FROM r", tooLarge},
		{"SELECT max(body) OVER (ORDER BY i ROWS 99999 PRECEDING) < '' FROM wide, generate_series(1, 400) i WHERE id = 0", tooLarge},
	}
}

// commit adds records, and waits until a query sees them.
func (s *served) commit() {
	const added = 200
	rows := s.ticks
	s.ticks += added
	s.add("ticks.jsonl", added, func(i int) string { return record(rows+i, 100) })
	text := fmt.Sprint("SELECT id FROM ticks WHERE id = ", rows+added-1)
	for end := time.Now().Add(time.Minute); s.overPostgres(text) != outcome(1, rows+added-1); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			s.t.Error("no batch has committed for a minute")
			break
		}
	}
}

// readAtRandom is one client. A careless one first leaves a result unread on another connection.
func (s *served) readAtRandom(r *rand.Rand, queries int) {
	if r.IntN(4) == 0 {
		defer s.stall("TABLE wide", r.IntN(2) == 0).Close()
	}
	for range queries {
		all := s.randomReads(r)
		switch q := all[r.IntN(len(all))]; r.IntN(10) {
		case 0:
			must(0, s.stall(q.text, false).Close())
		case 1:
			download := read{"http://" + s.httpAddr + "/api/v1/states/wide/download?format=csv", outcome(s.wideRows, bodyEnd(s.wideRows-1))}
			s.expect(download, func(at string) string { return outcomeOfCSV(http.Get(at)) })
		case 2, 3, 4:
			s.expect(q, s.overHTTP)
		default:
			s.expect(q, s.overPostgres)
		}
	}
}

// Heavy and careless readers use both protocols at once, while batches commit. Only a query that cannot fit alone fails.
func TestRandomReaders(t *testing.T) {
	limits, clients, queries := []int{64 << 20}, 8, 3
	wideRows, width, narrowRows := 20, 100_000, 10_000
	if testenv.Full() {
		limits, clients = []int{128 << 20, 256 << 20}, 40
		wideRows, width, narrowRows = 100, 400_000, 50_000
	}
	seed := testenv.Seeds(t, 1)[0]
	s := newServed(t, wideRows, width, narrowRows)
	for _, limit := range limits {
		s.underRandomReaders(limit, seed, clients, queries)
	}
}

func (s *served) underRandomReaders(limit int, seed uint64, clients, queries int) {
	s.during("random readers", limit, func() {
		var readers, writer sync.WaitGroup
		for client := range uint64(clients) {
			readers.Go(func() { s.readAtRandom(rand.New(rand.NewPCG(seed, client)), queries) })
		}
		var done atomic.Bool
		writer.Go(func() {
			for s.commit(); !done.Load(); {
				s.commit()
			}
		})
		readers.Wait()
		done.Store(true)
		writer.Wait()
	})
}
