//go:build realsql

package pgsource

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// ownFixture is like newFixture on a server of its own, for a test that keeps a transaction open.
func ownFixture(t *testing.T, poll time.Duration) *fixture {
	t.Helper()
	return fixtureOn(t, testenv.OwnPostgres(t, testenv.Set("wal_level", "logical")), poll)
}

// begin opens a transaction with some statements on another connection. end runs further ones, and commits.
func (f *fixture) begin(statements string) (end func(string)) {
	f.t.Helper()
	c, err := f.db.connect(f.t.Context(), forQueries)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(c.close)
	other := &fixture{t: f.t, admin: c}
	other.sql("BEGIN; SET search_path = public; " + statements)
	return func(statements string) { other.sql(statements + "; COMMIT") }
}

// runOnce runs a session in the background. wait returns its result.
func (f *fixture) runOnce(ctx context.Context) (wait func() error) {
	done := make(chan error, 1)
	go func() { done <- f.Run(ctx, f.in) }()
	return func() error { return <-done }
}

// catchUpAndStop runs one session until it has caught up.
func (f *fixture) catchUpAndStop() {
	f.t.Helper()
	ctx, stop := context.WithTimeout(f.t.Context(), time.Minute)
	wait := f.runOnce(ctx)
	err := f.Sync(ctx)
	stop()
	ended := wait()
	if err != nil {
		f.t.Fatal(err, ended)
	}
	f.until(func() bool {
		return f.sql("SELECT bool_or(active) FROM pg_replication_slots WHERE database = current_database()") == "f"
	})
}

// addsTableDuringAWrite checks that the first stream after the copy of b ends exactly there.
func addsTableDuringAWrite(t *testing.T, f *fixture) {
	both := f.tables
	f.tables = both[:1]
	f.catchUpAndStop()
	f.tables = both
	// The state is now that of an earlier release.
	f.in.saved.State = bytes.Replace(f.in.saved.State, []byte(`"reconnects":true,`), nil, 1)
	commit := f.begin("INSERT INTO b VALUES (3); INSERT INTO a VALUES (4)")
	f.in.onAppend = func(int) error { // the snapshot has been taken
		f.in.onAppend = nil
		f.begin("INSERT INTO b VALUES (5)")("")
		f.begin("INSERT INTO b VALUES (6)")("INSERT INTO a VALUES (7)")
		return nil
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	wait := f.runOnce(ctx)
	f.until(func() bool { return f.sql("SELECT count(*) FROM pg_publication_tables") == "2" })
	commit("")
	if err := wait(); err != nil {
		t.Fatal(err)
	}
	saved := f.in.Saved()
	if s, err := stateOf(saved); err != nil || uint64(s.Tables["b"].Point) != saved.Position {
		t.Errorf("the stream has ended at %d, with the state %s: %v", saved.Position, saved.State, err)
	}
	f.follow()
	f.has("0L 0S1 1L 1S2 1S3 0S4 1S5 1S6 0S7")
}

func TestTheStreamStartsAgainAtTheCopyOfAnAddedTable(t *testing.T) {
	t.Parallel()
	addsTableDuringAWrite(t, ownFixture(t, 0))
}

func TestAnAddedTableOnAServerThatCachesItAsUnpublished(t *testing.T) {
	if !testenv.Full() {
		t.Skip("it downloads PostgreSQL 16.8; set " + testenv.FullVar + "=1")
	}
	f := fixtureOn(t, testenv.PostgresRelease(t, "16.8", testenv.Set("wal_level", "logical")), 0)
	var log bytes.Buffer
	f.env.Logger = hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
	addsTableDuringAWrite(t, f)
	if strings.Count(log.String(), "--dry-run") != 1 {
		t.Errorf("the comparison is not advised once:\n%s", &log)
	}
}

func TestWhichStoresAreAdvisedToCompare(t *testing.T) {
	old := state{Tables: map[string]*tracked{"a": {}}}
	current := state{Tables: old.Tables, Reconnects: true}
	for version, want := range map[string]bool{"16.8": true, "17.4 (Debian 17.4-1)": true, "16.9": false, "16.10": false, "18.0": false} {
		warnings := old.senderWarnings(version)
		advised := len(warnings) == 1 && strings.Contains(warnings[0].remedy.String(), "resync FILE --dry-run")
		if advised != want || current.senderWarnings(version) != nil {
			t.Errorf("%s: %v", version, warnings)
		}
	}
}
