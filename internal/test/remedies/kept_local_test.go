package remedies

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/sink/sqlsink"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/state/sqlstate"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func says(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Fatalf("%q is missing in:\n%s", part, text)
		}
	}
}

// equal compares rows, in any order, with a sorted list that has spaces between them.
func equal(t *testing.T, what string, rows []string, want string) {
	t.Helper()
	if got := strings.Join(slices.Sorted(slices.Values(rows)), " "); got != want {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func selects(t *testing.T, db *sql.DB, query, want string) {
	t.Helper()
	rows, err := sqldb.Texts(db.QueryContext(t.Context(), query))
	check(t, err)
	equal(t, query, rows, want)
}

// local is a pipeline that replaces each line of a file by its answer, and drops the lines that have none.
type local struct {
	t       *testing.T
	dir     string
	input   string
	answers map[string]string
	build   func() *engine.Pipeline
	db      *sql.DB
	log     bytes.Buffer         // of all runs
	last    sinktest.MemoryTable // the target that commits last
}

type memoryState struct{ table *sinktest.MemoryTable }

func (memoryState) Describe(state.Schema) (string, error) { return "memory", nil }
func (memoryState) Expires() bool                         { return false }
func (m memoryState) Open(string, state.Schema, emitter.Env) (sink.Table, error) {
	return m.table.Open()
}

func itself(s string) string { return s }

func newLocal(t *testing.T, steps func(*local, engine.Stream[string]), opts ...engine.PipelineOption) *local {
	l := &local{t: t, dir: t.TempDir(), answers: map[string]string{}}
	l.build = func() *engine.Pipeline {
		p := engine.New("local", opts...)
		lines := engine.From(p, "lines", file.Paths(l.path("in.txt")), codec.String())
		engine.Aggregate(engine.GroupBy(lines, itself), "zlast", agg.Count[string]("count"), memoryState{&l.last})
		steps(l, engine.FlatMap(lines, func(line string) []string { return strings.Fields(l.answers[line]) }))
		return p
	}
	var err error
	l.db, err = sql.Open("sqlite", l.path("out.db"))
	check(t, err)
	t.Cleanup(func() { check(t, l.db.Close()) })
	return l
}

func (l *local) path(name string) string { return filepath.Join(l.dir, name) }

func (l *local) exec(statements string) {
	l.t.Helper()
	_, err := l.db.ExecContext(l.t.Context(), statements)
	check(l.t, err)
}

func (l *local) add(line, answer string) {
	l.answers[line] = answer
	l.input += line + "\n"
	check(l.t, os.WriteFile(l.path("in.txt"), []byte(l.input), 0o600))
}

func (l *local) target() admin.Target {
	return admin.Target{Pipeline: l.build(), DataDir: l.path("data")}
}

func (l *local) run() error {
	log := hclog.New(&hclog.LoggerOptions{Output: &l.log})
	return engine.Run(l.t.Context(), l.build(), engine.Options{DataDir: l.path("data"), UntilCaughtUp: true, Logger: log})
}

func (l *local) command(exit int, args ...string) string {
	l.t.Helper()
	var out bytes.Buffer
	if got := cli.Execute(l.t.Context(), append(args, "--data", l.path("data")), &out, &out, l.build()); got != exit {
		l.t.Fatalf("%s: exit status %d, want %d\n%s", args, got, exit, &out)
	}
	return out.String()
}

// crash ends a run after the sinks have committed a batch, and before the store has.
func (l *local) crash() {
	l.t.Helper()
	l.last.Fault = func(op string, _ bool) error {
		if op != "commit" {
			return nil
		}
		return batch.NewError(batch.Permanent, batch.CodeInternal, "", errors.New("crash"), "")
	}
	says(l.t, fmt.Sprint(l.run()), "crash")
	l.last.Fault = nil
}

// diverge commits one batch, and delivers a second whose answer then changes from lost to now.
func (l *local) diverge(committed, lost, now string) {
	l.t.Helper()
	l.add("1", committed)
	check(l.t, l.run())
	l.add("2", lost)
	l.crash()
	l.answers["2"] = now
}

// followRemedy expects runs to stop with sink_differs, and does what the error advises.
func (l *local) followRemedy(o admin.KeepOptions) admin.KeptOutput {
	l.t.Helper()
	for range 2 { // the first failure must not erase the evidence
		err := l.run()
		if batch.CodeOf(err) != batch.CodeSinkDiffers {
			l.t.Fatalf("got %v, want sink_differs", err)
		}
		says(l.t, err.Error(), "call admin.KeepOutput")
	}
	kept, err := admin.KeepOutput(l.t.Context(), l.target(), o)
	check(l.t, err)
	return kept
}

// finish runs the pipeline, and returns the report of a replay.
func (l *local) finish() string {
	l.t.Helper()
	check(l.t, l.run())
	return l.command(0, "replay", "--verify")
}

type row struct {
	K string
	N int64
}

func (l *local) table(name string) sqlsink.Target[row] {
	return sqlsink.SQLite[row](l.path("out.db"), name, "k", "n").CreateTable()
}

func appending(l *local, s engine.Stream[string]) {
	engine.To(engine.Map(s, func(k string) row { return row{K: k} }), "log", l.table("log"))
}

func counted(s engine.Stream[string], name string, to ...engine.Outside) engine.Updating[row] {
	counts := engine.Aggregate(engine.GroupBy(s, itself, "k"), name, agg.Count[string]("count"), to...)
	return engine.MapRows(engine.FromState[int64](counts), func(r engine.Result[string, int64]) row {
		return row{r.Key, r.Value}
	})
}

func upserting(l *local, s engine.Stream[string]) {
	engine.UpsertTo(counted(s, "counts"), "totals", l.table("totals").Key("k"))
}

func both(l *local, s engine.Stream[string]) {
	appending(l, s)
	upserting(l, s)
}

func TestRemedyForSinkDiffersInARetry(t *testing.T) {
	for name, c := range map[string]struct{ committed, now, log, totals string }{
		"other output": {"a", "b", "a a c ghost", "a1 b1 c1"},
		"no output":    {"a", "", "a a c ghost", "a1 c1"},
		"first output": {"", "", "a c ghost", "c1"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLocal(t, both)
			l.diverge(c.committed, "a ghost", c.now)
			says(t, l.command(1, "abandon"), "keep-output")
			kept := l.followRemedy(admin.KeepOptions{Delete: true})
			equal(t, "kept", kept.Kept, "log")
			equal(t, "refilled", kept.Refilled, "totals")
			l.add("3", "c")
			says(t, l.finish(), "in txid 2, sinks have kept the output")
			selects(t, l.db, "SELECT k FROM log", c.log)
			selects(t, l.db, "SELECT k || n FROM totals", c.totals)
			says(t, l.command(0, "ledger", "--txid", "2"), "log: 2 records", "sink log has the output of an earlier attempt")
			says(t, l.command(0, "keep-output"), "nothing was changed")

			l.answers["2"] = "a ghost" // only the sink's digest is adopted
			says(t, l.command(3, "replay", "--verify"), "txid 2")
		})
	}
}

func TestNothingChangesWithoutConfirmation(t *testing.T) {
	l := newLocal(t, both)
	l.diverge("a", "ghost", "b")
	says(t, l.command(2, "keep-output"), "sink log keeps", "sink totals is filled again", `keys: "ghost"`, "--yes")
	selects(t, l.db, "SELECT k || n FROM totals", "a1 ghost1")
	says(t, fmt.Sprint(l.run()), "with different output")
	l.answers["2"] = "ghost"
	says(t, l.finish(), "byte for byte")
}

// refusesToDelete expects that KeepOutput needs a decision about the rows with some keys.
func (l *local) refusesToDelete(keys ...string) {
	l.t.Helper()
	_, err := admin.KeepOutput(l.t.Context(), l.target(), admin.KeepOptions{})
	says(l.t, fmt.Sprint(err), append(keys, "KeepOptions.Delete", "KeepOptions.NoDelete")...)
}

func TestRowsOfAnotherProgramStay(t *testing.T) {
	l := newLocal(t, upserting)
	l.diverge("a", "a ghost", "b")
	l.exec("INSERT INTO totals VALUES ('other', 9)")
	l.refusesToDelete(`keys: "ghost", "other"`)
	says(t, l.command(1, "keep-output", "--yes"), `"other"`, "--delete", "--no-delete")
	selects(t, l.db, "SELECT k || n FROM totals", "a2 ghost1 other9")

	says(t, l.command(0, "keep-output", "--yes", "--no-delete"), "delete the keys that the batch has added")
	l.finish()
	selects(t, l.db, "SELECT k || n FROM totals", "a1 b1 ghost1 other9")
}

func TestRefillThatDeletesNothingNeedsNoDecision(t *testing.T) {
	l := newLocal(t, upserting)
	l.diverge("a", "a", "b")
	says(t, l.command(0, "keep-output", "--yes"), "offsets 1 to 1")
	l.finish()
	selects(t, l.db, "SELECT k || n FROM totals", "a1 b1")
}

func TestBatchDiffersAgain(t *testing.T) {
	l := newLocal(t, both)
	l.diverge("a", "ghost", "b")
	l.followRemedy(admin.KeepOptions{Delete: true})
	l.crash()
	l.answers["2"] = "c"
	l.followRemedy(admin.KeepOptions{Delete: true})
	l.finish()
	selects(t, l.db, "SELECT k FROM log", "a ghost")
	selects(t, l.db, "SELECT k || n FROM totals", "a1 c1")
}

func TestBatchOfAnotherBuild(t *testing.T) {
	l := newLocal(t, both)
	l.diverge("a", "ghost", "b")
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{Dir: l.path("data/local"), Pipeline: "local"})
	check(t, err)
	snap, err := db.Store().Load(t.Context())
	check(t, err)
	snap.Recorded[0].Build = "the previous deployment"
	check(t, errors.Join(db.Store().Record(t.Context(), snap.Recorded[0]), db.Close()))

	says(t, fmt.Sprint(l.run()), "was recorded by build", "call admin.KeepOutput")
	l.command(0, "keep-output", "--yes", "--delete")
	l.finish()
	selects(t, l.db, "SELECT k FROM log", "a ghost")
	selects(t, l.db, "SELECT k || n FROM totals", "a1 b1")
}

func TestRefusedRows(t *testing.T) {
	for noDelete, want := range map[bool]string{false: "a1 b1", true: "a1 b1 ghost1"} {
		l := newLocal(t, both, engine.OnBadRecord(engine.Skip))
		l.exec("CREATE TABLE totals (k TEXT NOT NULL PRIMARY KEY CHECK (k NOT LIKE 'bad%'), n INTEGER)")
		l.diverge("a bad", "a bad2 ghost", "bad2 bad3 b")
		l.followRemedy(admin.KeepOptions{Delete: !noDelete, NoDelete: noDelete})
		l.finish()
		selects(t, l.db, "SELECT k || n FROM totals", want)
	}
}

func TestSharedTableLosesNoRows(t *testing.T) {
	l := newLocal(t, func(l *local, s engine.Stream[string]) {
		upserting(l, s)
		engine.UpsertTo(counted(engine.Map(s, strings.ToUpper), "upper"), "others", l.table("totals").Key("k"))
	})
	l.diverge("a", "a", "b")
	equal(t, "rewritten", l.followRemedy(admin.KeepOptions{Delete: true}).Rewritten, "others totals")
	l.finish()
	selects(t, l.db, "SELECT k || n FROM totals", "A1 B1 a1 b1")
}

// sender is an at-least-once target.
type sender struct {
	sent    []string
	largest int64 // the most records in one call
}

func (*sender) Describe() string            { return "sender" }
func (*sender) AtLeastOnce() bool           { return true }
func (*sender) Close(context.Context) error { return nil }

func (*sender) Encode(v string, r *sink.Record) error {
	r.Value = []byte(v)
	return nil
}

func (s *sender) Open(string, string, emitter.Env) (sink.Sink, error) {
	return sink.AtLeastOnce(s), nil
}

func (s *sender) Send(_ context.Context, out *sink.Output) error {
	s.largest = max(s.largest, out.Count)
	for _, r := range out.All() {
		s.sent = append(s.sent, string(r.Value))
	}
	return out.Err()
}

func TestAtLeastOnceSinkKeepsRunning(t *testing.T) {
	for now, want := range map[string]string{"": "a ghost", "b": "a b ghost", "ghost": "a ghost ghost"} {
		var service sender
		l := newLocal(t, func(_ *local, s engine.Stream[string]) { engine.To(s, "service", &service) })
		l.diverge("a", "ghost", now)
		l.finish()
		equal(t, "sent", service.sent, want)
		if warned := strings.Contains(l.log.String(), "offsets 1 to 1"); warned != (now != "ghost") {
			t.Errorf("after the answer %q, warned is %t:\n%s", now, warned, &l.log)
		}
	}
}

// rowSender is an at-least-once target that upserts.
type rowSender struct{ sender }

func (*rowSender) Encode(v row, r *sink.Record) error {
	r.Key = []byte(v.K)
	r.Value = fmt.Append(nil, v.K, v.N)
	return nil
}

func (*rowSender) DeleteEncoder() (func(row, *sink.Record) error, error) {
	return func(v row, r *sink.Record) error {
		r.Key = []byte(v.K)
		return nil
	}, nil
}

func TestAtLeastOnceUpsertsStopOnlyIfARowStaysWrong(t *testing.T) {
	for now, want := range map[string]string{"a a": "a1 a2 a3", "": "a1 a2 a1"} {
		var service rowSender
		l := newLocal(t, func(_ *local, s engine.Stream[string]) {
			engine.UpsertTo(counted(s, "counts"), "service", &service)
		})
		l.diverge("a", "a", now)
		if now == "" {
			equal(t, "rewritten", l.followRemedy(admin.KeepOptions{}).Rewritten, "service")
		}
		l.finish()
		if got := strings.Join(service.sent, " "); got != want {
			t.Errorf("sent %q, want %q", got, want)
		}
	}
}

// manyKeys returns keys whose rows are too large to be written again in one piece.
func manyKeys() (keys []string) {
	for i := range 5000 {
		keys = append(keys, fmt.Sprintf("%02000d", i))
	}
	return keys
}

func TestLargeSinkIsRewrittenInPieces(t *testing.T) {
	var service rowSender
	l := newLocal(t, func(_ *local, s engine.Stream[string]) {
		engine.UpsertTo(counted(s, "counts"), "service", &service)
	})
	keys := manyKeys()
	l.diverge(strings.Join(keys, " "), keys[0], "")
	service = rowSender{}
	l.followRemedy(admin.KeepOptions{})
	check(t, l.run())
	slices.Sort(service.sent)
	if !slices.EqualFunc(service.sent, keys, func(sent, key string) bool { return sent == key+"1" }) {
		t.Errorf("the %d records are not the %d committed rows", len(service.sent), len(keys))
	}
	if service.largest > 500 {
		t.Errorf("%d records were sent at once", service.largest)
	}
}

func TestExternalStateFollowsARetryWithoutOutput(t *testing.T) {
	l := newLocal(t, func(l *local, s engine.Stream[string]) {
		counted(s, "counts", sqlstate.SQLite(l.path("out.db")).Table("counts").CreateTable())
	})
	l.diverge("a", "a ghost", "")
	selects(t, l.db, "SELECT k || count FROM counts", "a2 ghost1")
	l.finish()
	selects(t, l.db, "SELECT k || count FROM counts", "a1")
}

// No digest shows that a fold has computed another row from the same input.
func TestExternalStateFollowsAnImpureFold(t *testing.T) {
	rate := int64(1)
	l := newLocal(t, func(l *local, s engine.Stream[string]) {
		fold := agg.Fold("n", func() int64 { return 0 }, func(n int64, _ string) int64 { return n + rate })
		table := sqlstate.SQLite(l.path("out.db")).Table("sums").CreateTable()
		engine.Aggregate(engine.GroupBy(s, itself, "k"), "sums", fold, table)
	})
	l.diverge("a b", "a", "a")
	selects(t, l.db, "SELECT k || n FROM sums", "a2 b1")
	l.exec("INSERT INTO sums (k, n) VALUES ('other', 9)") // a refill would delete it
	rate = 5
	check(t, l.run())
	selects(t, l.db, "SELECT k || n FROM sums", "a6 b1 other9")
}
