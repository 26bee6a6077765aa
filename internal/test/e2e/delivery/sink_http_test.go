package delivery_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// service takes up to 8 rows at once, but no multiple of one number. It deduplicates by the idempotency key.
type service struct {
	url    string
	downAt atomic.Int64 // it is unavailable for a request that begins with this row
	slow   atomic.Bool  // it answers a larger request with 504 instead of 413

	mu     sync.Mutex
	bodies map[string]string
	taken  []int64
}

func newService(t *testing.T, refuses int64, status int) *service {
	type row struct{ ID int64 }
	s := &service{bodies: map[string]string{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodHead { // a migration checks that the service answers
			return
		}
		body, _ := io.ReadAll(r.Body)
		var rows []row
		if err := json.Unmarshal([]byte("["+strings.Trim(string(body), "[]")+"]"), &rows); err != nil {
			t.Error(err)
			return
		}
		if rows[0].ID == s.downAt.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		key := r.Header.Get("Idempotency-Key")
		earlier, repeated := s.bodies[key]
		s.bodies[key] = string(body)
		switch {
		case repeated && earlier != string(body):
			t.Errorf("the key %s has two bodies", key)
		case len(rows) > 8 && s.slow.Load():
			w.WriteHeader(http.StatusGatewayTimeout)
		case len(rows) > 8:
			w.WriteHeader(http.StatusRequestEntityTooLarge)
		case slices.ContainsFunc(rows, func(r row) bool { return r.ID%refuses == 0 }):
			w.WriteHeader(status)
		case !repeated:
			for _, r := range rows {
				s.taken = append(s.taken, r.ID)
			}
		}
	}))
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

const orders = 121 // so that the last batch has one row

func (s *service) hasAllExceptMultiplesOf(t *testing.T, n int64) {
	t.Helper()
	var want []int64
	for id := int64(1); id <= orders; id++ {
		if id%n != 0 {
			want = append(want, id)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.taken, want) {
		t.Errorf("the service has %v, want %v", s.taken, want)
	}
}

func (s *service) sink(name, options string) string {
	return fmt.Sprintf("CREATE TABLE %s WITH (connector = 'http', url = '%s'%s) AS TABLE orders;", name, s.url, options)
}

func backlog(t *testing.T, statements ...string) *e2e.Job {
	j := e2e.SQLJob(t, `SET batch.max_records = 40; SET batch.retries.attempts = 2;
		CREATE TABLE orders (id int) WITH (connector = 'file', paths = 'orders.csv', format = 'csv');`+e2e.Lines(statements...))
	lines := []string{"id"}
	for id := range orders {
		lines = append(lines, fmt.Sprint(id+1))
	}
	j.Put("orders.csv", e2e.Lines(lines...))
	return j
}

func TestABacklogReachesAServiceWithASizeLimit(t *testing.T) {
	t.Parallel()
	s := newService(t, orders+1, 0)
	backlog(t, s.sink("hook", "")).Run(0)
	s.hasAllExceptMultiplesOf(t, orders+1)
}

func TestMaxRowsFinishesARecordedBatchThatTimesOut(t *testing.T) {
	t.Parallel()
	s := newService(t, orders+1, 0)
	s.slow.Store(true)
	j := backlog(t, s.sink("hook", ""))
	j.HaltsWith(batch.CodeUnavailable).Says("these 40 rows", "max_rows = '4'", "new idempotency keys")
	j.Replace("connector = 'http'", "connector = 'http', max_rows = '4'")
	j.Run(0)
	s.hasAllExceptMultiplesOf(t, orders+1)
}

func TestMaxRowsFinishesTheFirstRowsOfAnAddedSink(t *testing.T) {
	t.Parallel()
	s := newService(t, orders+1, 0)
	s.slow.Store(true)
	j := backlog(t, "SET migration.auto = true;",
		"CREATE MATERIALIZED VIEW counts AS SELECT id, count(*) AS n FROM orders GROUP BY id;")
	j.Run(0)
	j.Add(s.changesOf("TABLE counts"))
	followMaxRows(t, j, s)
}

func TestMaxRowsFinishesARecordThatChangesManyJoinedRows(t *testing.T) {
	t.Parallel()
	s := newService(t, orders+1, 0)
	s.slow.Store(true)
	j := backlog(t, `CREATE TABLE limits (k int PRIMARY KEY, most int)
		WITH (connector = 'file', paths = 'limits.csv', format = 'csv');`,
		s.changesOf("SELECT id FROM orders JOIN limits ON id / 1000 = k AND id <= most"))
	j.Put("limits.csv", e2e.Lines("k,most", "0,0"))
	j.Run(0)
	j.Put("limits.csv", e2e.Lines("k,most", "0,0", "0,1000"))
	followMaxRows(t, j, s)
}

func (s *service) changesOf(query string) string {
	return fmt.Sprintf("CREATE TABLE hook WITH (connector = 'http', url = '%s', changes.op = 'op') AS %s;", s.url, query)
}

// followMaxRows expects a request with all orders to time out, and follows the remedy until the service has them.
func followMaxRows(t *testing.T, j *e2e.Job, s *service) {
	t.Helper()
	j.HaltsWith(batch.CodeUnavailable).Says("these 121 rows", "max_rows = '12'")
	j.Replace("connector = 'http'", "connector = 'http', max_rows = '12'")
	j.HaltsWith(batch.CodeUnavailable).Says("these 12 rows", "max_rows = '1'")
	j.Replace("max_rows = '12'", "max_rows = '1'")
	j.Run(0)
	s.mu.Lock()
	slices.Sort(s.taken)
	s.mu.Unlock()
	s.hasAllExceptMultiplesOf(t, orders+1)
}

// The run stops before the refusals of the first sink are recorded, after that, and at the dead-letter limit.
func TestAServiceGetsEachAcceptedRowOnce(t *testing.T) {
	t.Parallel()
	for _, per := range []string{"batch", "record"} {
		t.Run(per, func(t *testing.T) {
			t.Parallel()
			first := newService(t, 11, http.StatusUnprocessableEntity)
			second := newService(t, 50, http.StatusBadRequest)
			j := backlog(t, "SET on_bad_record = 'dead_letter'; SET dead_letters.file.dir = 'dead';",
				first.sink("a", ", per = '"+per+"'"), second.sink("b", ", reject_on = 400"))
			for _, s := range []*service{first, second} {
				s.downAt.Store(61)
				j.HaltsWith(batch.CodeUnavailable)
				s.downAt.Store(0)
			}
			j.HaltsWith(batch.CodeDeadLetters).Says("raise dead_letters.limit", "has the batch's other rows")
			j.Add(`SET dead_letters."limit".count = 100;`)
			j.Run(0)
			first.hasAllExceptMultiplesOf(t, 11)
			second.hasAllExceptMultiplesOf(t, 50)
			letters := j.Succeeds("deadletters", "--format", "json")
			if strings.Count(letters, "answers 422") != 11 || strings.Count(letters, "answers 400") != 2 {
				t.Errorf("the dead letters are %s", letters)
			}
			j.Succeeds("replay", "--verify")
		})
	}
}

func TestRemedyForBadRecordOfAService(t *testing.T) {
	t.Parallel()
	s := newService(t, 11, http.StatusUnprocessableEntity)
	j := backlog(t, s.sink("hook", ""))
	j.HaltsWith(batch.CodeBadRecord).Says("on_bad_record").Follow("abandon")
	j.Add("SET on_bad_record = 'skip';")
	j.Run(0)
	s.hasAllExceptMultiplesOf(t, 11)
}
