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

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/server"
)

const (
	countsInSQLite = "states: {counts: {sqlite: {path: counts.db}}}"
	linesToFiles   = "sinks: {out: {from: lines, fields: [value], file: {dir: out}}}"
)

// tableHolds checks the rows of the table of countsInSQLite, given as "value,n value,n".
func (j *job) tableHolds(want string) {
	j.t.Helper()
	db, err := sqldb.OpenSQLite(filepath.Join(j.dir, "counts.db"))
	if err != nil {
		j.t.Fatal(err)
	}
	defer db.Close()
	const query = "SELECT coalesce(group_concat(value || ',' || n, ' '), '') FROM (SELECT * FROM counts ORDER BY value)"
	var got string
	if err := db.QueryRowContext(j.t.Context(), query).Scan(&got); err != nil || got != want {
		j.t.Errorf("the table holds %q (%v), want %q", got, err, want)
	}
}

// savedThenRun returns a job that has counted "a", saved that as savepoint s, and then counted "b".
func savedThenRun(t *testing.T, more string) *job {
	j := newJob(t, nil, countingFile(more))
	j.put("in.txt", "a\n")
	j.run(0)
	j.must(0, "savepoint", "create", "--name", "s")
	j.put("in.txt", "a\nb\n")
	j.run(0)
	return j
}

func TestRemedyForSinkAheadOfALostStore(t *testing.T) {
	t.Parallel()
	j := savedThenRun(t, countsInSQLite)
	j.removes(j.store())
	stop := j.haltsWith(batch.CodeSinkAhead)
	if strings.Index(stop.line, "--refill") < strings.Index(stop.line, "savepoint restore") {
		t.Errorf("the destructive remedy comes first: %s", stop.line)
	}
	for _, flag := range []string{"--refill=counts", "--fresh"} {
		j.haltsWith(batch.CodeConfiguration, flag).says("2 rows of state counts", "as of txid 2", "would be deleted", "--yes")
		j.tableHolds("a,1 b,1")
	}

	stop.follow("savepoint restore", "NAME", "s")
	j.put("in.txt", "a\nb\nc\n")
	j.tells(j.haltsWith(batch.CodeSinkAhead).follow("run"), "would be replaced with the store's as of txid 1")
	j.resumesWith("a,1", "b,1", "c,1")
	j.tableHolds("a,1 b,1 c,1")
	j.run(0, "--refill", "counts") // the store holds these rows, so nothing is lost
}

// A refused --fresh must not make the other sinks forget their progress.
func TestRefusedOverwriteChangesNoTarget(t *testing.T) {
	t.Parallel()
	j := savedThenRun(t, countsInSQLite+"\n"+linesToFiles)
	moved := j.moveStoreAway()
	j.haltsWith(batch.CodeConfiguration, "--fresh")
	j.data = moved
	j.put("in.txt", "a\nb\nc\n")
	j.resumesWith("a,1", "b,1", "c,1")
	j.tableHolds("a,1 b,1 c,1")
	j.outHolds("out", "a", "b", "c")
}

func TestRemedyForSinkAheadOfAnOlderStore(t *testing.T) {
	t.Parallel()
	j := savedThenRun(t, linesToFiles)
	j.must(0, "savepoint", "restore", "s", "--replace", "--any-sinks")
	j.haltsWith(batch.CodeSinkAhead).says("give the sink another name")
	j.replace("{out:", "{later:")
	j.resumesWith("a,1", "b,1")
	j.outHolds("later", "b")
}

func TestRemedyForSinkBehind(t *testing.T) {
	t.Parallel()
	j := savedThenRun(t, linesToFiles)
	j.removes(filepath.Join(j.dir, "out"))
	j.haltsWith(batch.CodeSinkBehind).startOver()
	j.resumesWith("a,1", "b,1")
	j.outHolds("out", "a", "b")
}

func TestRemedyForSinkDiffers(t *testing.T) {
	t.Parallel()
	j := newJob(t, nil, countingFile(countsInSQLite))
	j.put("in.txt", "a\n")
	j.run(0)
	other := *j
	other.data = t.TempDir()
	j.put("in.txt", "a\nb\n")
	other.run(0, "--fresh", "--yes") // its txid 1 has both lines

	j.haltsWith(batch.CodeSinkDiffers).follow("run")
	j.resumesWith("a,1", "b,1")
	j.tableHolds("a,1 b,1")
}

func TestRemedyForDeposed(t *testing.T) {
	t.Parallel()
	j := savedThenRun(t, countsInSQLite)
	successor := *j
	successor.data = j.copyOfData()
	p := j.spawn(j.runArgs()...)
	j.await("the start", func(st *server.Status) bool { return st.Ready })
	successor.run(0)
	j.appendLine("c")

	j.adviceIn(batch.CodeDeposed, p.exit(patience), p.errs.String()).says("leave this one stopped")
	successor.resumesWith("a,1", "b,1", "c,1")
	j.tableHolds("a,1 b,1 c,1")
}

func TestRemedyForGroupForeign(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.commit("tridentd.sink.counting.out", 7)
	j := newJob(t, b, countingFile("sinks: {out: {from: lines, fields: [value], kafka: {brokers: BROKERS, topic: t}}}"))
	j.put("in.txt", "a\na\n")
	j.haltsWith(batch.CodeGroupForeign).says("the offset 7", "name the sink")
	// Unlike a real broker, kfake reads the offsets only of a group that exists.
	b.topic("other", 1)
	var other kadm.Offsets
	other.AddOffset("other", 0, 0, -1)
	if err := b.adm.CommitAllOffsets(t.Context(), "tridentd.sink.counting.renamed", other); err != nil {
		t.Fatal(err)
	}
	j.replace("{out:", "{renamed:")
	j.resumesWith("a,2")
	reader := newJob(t, b, counting(""))
	reader.resumesWith(`"{""value"":""a""}",2`)
}

// sinkService is the service of an HTTP sink.
type sinkService struct {
	mu     sync.Mutex
	status func(r *http.Request, records int) int // nil accepts everything
	values []string
}

// receiving returns a job that counts the lines "a", "a" and "b", and sends them to a service that answers with status.
func receiving(t *testing.T, settings string, status func(r *http.Request, records int) int) (*job, *sinkService) {
	s := &sinkService{status: status}
	srv := httptest.NewServer(s)
	t.Cleanup(srv.Close)
	j := newJob(t, nil, countingFile(fmt.Sprintf(
		"sinks: {out: {from: lines, fields: [value], http: {url: %q, token_file: token}}}\n%s", srv.URL, settings)))
	j.put("in.txt", "a\na\nb\n")
	j.put("token", "right")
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
func (s *sinkService) getsEverything(j *job) {
	j.t.Helper()
	j.resumesWith("a,2", "b,1")
	s.mu.Lock()
	defer s.mu.Unlock()
	if want := []string{"a", "a", "b"}; !slices.Equal(s.values, want) {
		j.t.Errorf("the service has %q, want %q", s.values, want)
	}
}

const oneAttempt = "batch: {retries: {attempts: 1}}"

func overloaded(*http.Request, int) int { return http.StatusServiceUnavailable }

func TestRemedyForUnavailable(t *testing.T) {
	t.Parallel()
	j, s := receiving(t, oneAttempt, overloaded)
	j.haltsWith(batch.CodeUnavailable).says("remove the cause and start again")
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
	j.replace("token_file:", "timeout: 200ms, token_file:")
	j.haltsWith(batch.CodeTimeout).says("remove the cause and start again")
	j.put("token", "later")
	j.replace("timeout: 200ms, ", "")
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
	j.put("token", "wrong")
	j.haltsWith(batch.CodeUnauthorized).says("credentials")
	j.put("token", "right")
	s.getsEverything(j)
}

func TestRemedyForBatchTooLarge(t *testing.T) {
	t.Parallel()
	j, s := receiving(t, "batch: {max_records: 3}", func(_ *http.Request, records int) int {
		if records > 1 {
			return http.StatusRequestEntityTooLarge
		}
		return http.StatusOK
	})
	j.haltsWith(batch.CodeBatchTooLarge).says("lower batch.max_records").follow("abandon")
	j.replace("max_records: 3", "max_records: 1")
	s.getsEverything(j)
}

func TestRemedyForUnreplayableRecordedBatch(t *testing.T) {
	t.Parallel()
	j, s := receiving(t, oneAttempt, overloaded)
	j.haltsWith(batch.CodeUnavailable)
	s.recover()
	j.put("in.txt", "x\ny\nz\n")
	// The source or the executor notices it, depending on whether the file has been prefetched.
	if stop := j.haltsWith(batch.CodeUnreplayable); !strings.Contains(stop.line, "put the file back") {
		stop.says("restore it")
	}
	j.put("in.txt", "a\na\nb\n")
	s.getsEverything(j)
}

// Retention deletes the records of a batch that waits for its sink.
func TestRemedyForOutOfRangeWithARecordedBatch(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.produce("t", "lost", "a", "a", "b")
	j, s := receiving(t, oneAttempt, overloaded)
	j.replace("file: {paths: [in.txt]}", fmt.Sprintf("kafka: {brokers: [%q], topics: [t]}", b.addrs[0]))
	j.haltsWith(batch.CodeUnavailable)
	s.recover()
	b.deleteBelow("t", 1)

	stop := j.haltsWith(batch.CodeOutOfRange)
	_, errs := j.offsets(1, "reset", "--to", "earliest", "--out-of-range", "--yes")
	j.adviceIn(batch.CodeConfiguration, 1, errs).follow("abandon")
	stop.follow("offsets reset")
	s.getsEverything(j)
}
