package daemon_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqlitedb"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

const (
	countsInSQLite = "states: {counts: {sqlite: {path: counts.db}}}"
	linesToFiles   = "sinks: {out: {from: lines, fields: [value], file: {dir: out}}}"
)

// tableHolds checks the rows of the table of countsInSQLite, given as "value,n value,n".
func tableHolds(j *e2e.Job, want string) {
	j.T.Helper()
	db, err := sqlitedb.Open(filepath.Join(j.Dir, "counts.db"))
	if err != nil {
		j.T.Fatal(err)
	}
	defer db.Close()
	const query = "SELECT coalesce(group_concat(value || ',' || n, ' '), '') FROM (SELECT * FROM counts ORDER BY value)"
	var got string
	if err := db.QueryRowContext(j.T.Context(), query).Scan(&got); err != nil || got != want {
		j.T.Errorf("the table holds %q (%v), want %q", got, err, want)
	}
}

// savedThenRun returns a job that has counted "a", saved that as savepoint s, and then counted "b".
func savedThenRun(t *testing.T, more string) *e2e.Job {
	j := e2e.NewJob(t, nil, e2e.CountingFile(more))
	j.Put("in.txt", "a\n")
	j.Run(0)
	j.Must(0, "savepoint", "create", "--name", "s")
	j.Put("in.txt", "a\nb\n")
	j.Run(0)
	return j
}

func TestRemedyForSinkAheadOfALostStore(t *testing.T) {
	t.Parallel()
	j := savedThenRun(t, countsInSQLite)
	j.Removes(j.Store())
	stop := j.HaltsWith(batch.CodeSinkAhead)
	if strings.Index(stop.Line, "--refill") < strings.Index(stop.Line, "savepoint restore") {
		t.Errorf("the destructive remedy comes first: %s", stop.Line)
	}
	for _, flag := range []string{"--refill=counts", "--fresh"} {
		j.HaltsWith(batch.CodeConfiguration, flag).Says("2 rows of state counts", "as of txid 2", "would be deleted", "--yes")
		tableHolds(j, "a,1 b,1")
	}

	stop.Follow("savepoint restore", "NAME", "s")
	j.Put("in.txt", "a\nb\nc\n")
	j.Tells(j.HaltsWith(batch.CodeSinkAhead).Follow("run"), "would be replaced with the store's as of txid 1")
	j.ResumesWith("a,1", "b,1", "c,1")
	tableHolds(j, "a,1 b,1 c,1")
	j.Run(0, "--refill", "counts") // the store holds these rows, so nothing is lost
}

// A refused --fresh must not make the other sinks forget their progress.
func TestRefusedOverwriteChangesNoTarget(t *testing.T) {
	t.Parallel()
	j := savedThenRun(t, countsInSQLite+"\n"+linesToFiles)
	moved := j.MoveStoreAway()
	j.HaltsWith(batch.CodeConfiguration, "--fresh")
	j.Data = moved
	j.Put("in.txt", "a\nb\nc\n")
	j.ResumesWith("a,1", "b,1", "c,1")
	tableHolds(j, "a,1 b,1 c,1")
	outHolds(j, "out", "a", "b", "c")
}

func TestRemedyForSinkAheadOfAnOlderStore(t *testing.T) {
	t.Parallel()
	j := savedThenRun(t, linesToFiles)
	j.Must(0, "savepoint", "restore", "s", "--replace", "--any-sinks")
	j.HaltsWith(batch.CodeSinkAhead).Follow("sinks reset")
	j.ResumesWith("a,1", "b,1")
	outHolds(j, "out", "a", "b", "b")
}

func TestRemedyForSinkBehind(t *testing.T) {
	t.Parallel()
	j := savedThenRun(t, linesToFiles)
	j.Removes(filepath.Join(j.Dir, "out"))
	j.HaltsWith(batch.CodeSinkBehind).StartOver()
	j.ResumesWith("a,1", "b,1")
	outHolds(j, "out", "a", "b")
}

func TestRemedyForSinkDiffers(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, e2e.CountingFile(countsInSQLite))
	j.Put("in.txt", "a\n")
	j.Run(0)
	other := *j
	other.Data = t.TempDir()
	j.Put("in.txt", "a\nb\n")
	other.Run(0, "--fresh", "--yes") // its txid 1 has both lines

	j.HaltsWith(batch.CodeSinkDiffers).Follow("run")
	j.ResumesWith("a,1", "b,1")
	tableHolds(j, "a,1 b,1")
}

func TestRemedyForDeposed(t *testing.T) {
	t.Parallel()
	j := savedThenRun(t, countsInSQLite)
	successor := *j
	successor.Data = j.CopyOfData()
	p := j.Spawn(j.RunArgs()...)
	j.Await("the start", func(st *server.Status) bool { return st.Ready })
	successor.Run(0)
	j.AppendLine("c")

	j.AdviceIn(batch.CodeDeposed, p.Exit(e2e.Patience), p.Log.String()).Says("leave this one stopped")
	successor.ResumesWith("a,1", "b,1", "c,1")
	tableHolds(j, "a,1 b,1 c,1")
}

func TestRemedyForGroupForeign(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	j := e2e.NewJob(t, b, e2e.CountingFile("sinks: {out: {from: lines, fields: [value], kafka: {brokers: BROKERS, topic: t}}}"))
	j.Put("in.txt", "a\na\n")
	j.Run(0)
	b.Commit("tridentd.sink.counting.out", 7)
	advice := j.HaltsWith(batch.CodeGroupForeign).Says("the offset 7", "delete the group")
	b.Forget("tridentd.sink.counting.out")
	advice.Follow("sinks reset")
	j.ResumesWith("a,2")
	reader := e2e.NewJob(t, b, e2e.CountingTopic(""))
	reader.ResumesWith(`"{""value"":""a""}",2`)
}

// sinkService is the service of an HTTP sink.
type sinkService struct {
	mu     sync.Mutex
	status func(r *http.Request, records int) int // nil accepts everything
	values []string
}

// receiving returns a job that counts the lines "a", "a" and "b", and sends them to a service that answers with status.
func receiving(t *testing.T, settings string, status func(r *http.Request, records int) int) (*e2e.Job, *sinkService) {
	s := &sinkService{status: status}
	srv := httptest.NewServer(s)
	t.Cleanup(srv.Close)
	j := e2e.NewJob(t, nil, e2e.CountingFile(fmt.Sprintf(
		"sinks: {out: {from: lines, fields: [value], http: {url: %q, token_file: token}}}\n%s", srv.URL, settings)))
	j.Put("in.txt", "a\na\nb\n")
	j.Put("token", "right")
	return j, s
}

func (s *sinkService) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var records []struct{ Value string }
	if err := json.NewDecoder(r.Body).Decode(&records); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.status != nil {
		if status := s.status(r, len(records)); status != http.StatusOK {
			w.WriteHeader(status)
			return
		}
	}
	for _, record := range records {
		s.values = append(s.values, record.Value)
	}
}

// recover makes the service accept everything.
func (s *sinkService) recover() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status = nil
}

// getsEverything runs the job, and checks its totals and what the service has accepted.
func (s *sinkService) getsEverything(j *e2e.Job) {
	j.T.Helper()
	j.ResumesWith("a,2", "b,1")
	s.mu.Lock()
	defer s.mu.Unlock()
	if want := []string{"a", "a", "b"}; !slices.Equal(s.values, want) {
		j.T.Errorf("the service has %q, want %q", s.values, want)
	}
}

const oneAttempt = "batch: {retries: {attempts: 1}}"

func overloaded(*http.Request, int) int { return http.StatusServiceUnavailable }

func TestRemedyForUnavailable(t *testing.T) {
	t.Parallel()
	j, s := receiving(t, oneAttempt, overloaded)
	j.HaltsWith(batch.CodeUnavailable).Says("remove the cause and start again")
	s.recover()
	s.getsEverything(j)
}

func TestRemedyForTimeout(t *testing.T) {
	t.Parallel()
	j, s := receiving(t, oneAttempt, func(r *http.Request, _ int) int {
		if r.Header.Get("Authorization") == "Bearer later" { // the first run's request may arrive after its end
			return http.StatusOK
		}
		<-r.Context().Done()
		return http.StatusGatewayTimeout
	})
	j.Replace("token_file:", "timeout: 200ms, token_file:")
	j.HaltsWith(batch.CodeTimeout).Says("remove the cause and start again")
	j.Put("token", "later")
	j.Replace("timeout: 200ms, ", "")
	s.getsEverything(j)
}

func TestRemedyForUnauthorized(t *testing.T) {
	t.Parallel()
	j, s := receiving(t, oneAttempt, func(r *http.Request, _ int) int {
		if r.Header.Get("Authorization") != "Bearer right" {
			return http.StatusUnauthorized
		}
		return http.StatusOK
	})
	j.Put("token", "wrong")
	j.HaltsWith(batch.CodeUnauthorized).Says("credentials")
	j.Put("token", "right")
	s.getsEverything(j)
}

func TestRemedyForBatchTooLarge(t *testing.T) {
	t.Parallel()
	j, s := receiving(t, "", func(*http.Request, int) int { return http.StatusRequestEntityTooLarge })
	j.HaltsWith(batch.CodeBatchTooLarge).Says("raise the service's request size limit")
	s.recover()
	s.getsEverything(j)
}

func TestRemedyForUnreplayableRecordedBatch(t *testing.T) {
	t.Parallel()
	j, s := receiving(t, oneAttempt, overloaded)
	j.HaltsWith(batch.CodeUnavailable)
	s.recover()
	j.Put("in.txt", "x\ny\nz\n")
	// The source or the executor notices it, depending on whether the file has been prefetched.
	if stop := j.HaltsWith(batch.CodeUnreplayable); !strings.Contains(stop.Line, "put the file back") {
		stop.Says("restore it")
	}
	j.Put("in.txt", "a\na\nb\n")
	s.getsEverything(j)
}

// Retention deletes the records of a batch that waits for its sink.
func TestRemedyForOutOfRangeWithARecordedBatch(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "lost", "a", "a", "b")
	j, s := receiving(t, oneAttempt, overloaded)
	j.Replace("file: {paths: [in.txt]}", fmt.Sprintf("kafka: {brokers: [%q], topics: [t]}", b.Addrs[0]))
	j.HaltsWith(batch.CodeUnavailable)
	s.recover()
	b.DeleteBelow("t", 1)

	stop := j.HaltsWith(batch.CodeOutOfRange)
	_, errs := j.Offsets(1, "reset", "--to", "earliest", "--out-of-range", "--yes")
	j.AdviceIn(batch.CodeConfiguration, 1, errs).Follow("abandon")
	stop.Follow("offsets reset")
	s.getsEverything(j)
}
