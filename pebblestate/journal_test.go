//go:build realsql

package pebblestate

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/client/sqldb"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/txstate/pgjournal"
)

// cutJournal is a journal in a real database whose next write can be cut off.
type cutJournal struct {
	txstate.Journal
	t    *testing.T
	sql  *sqldb.DB
	cut  cut
	want model
}

type cut uint8

const (
	noCut cut = iota
	cutRequest
	cutAnswer
)

var errCut = errors.New("the connection is cut")

func newJournal(t *testing.T) *cutJournal {
	url := testenv.Postgres(t).Database(t)
	j := &cutJournal{t: t, want: model{}}
	var err error
	j.Journal, err = pgjournal.New(url).Open("words", emitter.Env{})
	j.must(err)
	j.sql, err = sqldb.OpenPostgres(url, "")
	j.must(err)
	t.Cleanup(func() { j.Close(context.WithoutCancel(t.Context())); j.sql.Close() })
	_, err = j.Acquire(t.Context(), false)
	j.must(err)
	return j
}

func (j *cutJournal) must(err error) {
	j.t.Helper()
	if err != nil {
		j.t.Fatal(err)
	}
}

func (j *cutJournal) exec(statement string) {
	j.t.Helper()
	_, err := j.sql.ExecContext(j.t.Context(), statement)
	j.must(err)
}

func (j *cutJournal) Append(ctx context.Context, after, to txstate.Mark, record []byte) error {
	if j.cut == cutRequest {
		return errCut
	}
	err := j.Journal.Append(ctx, after, to, record)
	if j.cut == cutAnswer {
		return errCut
	}
	return err
}

func (j *cutJournal) Replace(ctx context.Context, at txstate.Mark, records iter.Seq2[[]byte, error]) error {
	err := j.Journal.Replace(ctx, at, func(yield func([]byte, error) bool) {
		records(yield)
		if j.cut == cutRequest {
			yield(nil, errCut)
		}
	})
	if j.cut == cutAnswer {
		return errCut
	}
	return err
}

func (j *cutJournal) options(fs vfs.FS) Options {
	o := testOptions(fs)
	o.Journal, o.compactBytes = j, 1
	return o
}

// add commits a batch for each write in a directory.
func (j *cutJournal) add(o Options, writes ...state.Write) {
	j.t.Helper()
	db := mustOpen(j.t, o)
	defer mustClose(j.t, db)
	for _, w := range writes {
		s := setOf("counts", 4, w)
		mustCommit(j.t, db, commitOf(txidOf(j.t, db)+1, s))
		j.want.apply(s)
	}
}

// holds pulls the journal into a directory, which must then hold what was added.
func (j *cutJournal) holds(fs vfs.FS) {
	j.t.Helper()
	j.must(Pull(j.t.Context(), j.options(fs)))
	db := mustOpen(j.t, testOptions(fs))
	defer mustClose(j.t, db)
	mustHold(j.t, db, j.want)
}

// TestJournalAnything moves between directories that are new, old and current, while writes and images are cut off.
func TestJournalAnything(t *testing.T) {
	j, rng := newJournal(t), rand.New(rand.NewPCG(7, 7))
	dirs := []vfs.FS{vfs.NewMem(), vfs.NewMem(), vfs.NewMem()}
	var txid batch.Txid
	for round := range 80 {
		dirs[0], j.cut = vfs.NewMem(), noCut
		o := j.options(dirs[rng.IntN(len(dirs))])
		o.ingestKeys = int64(round % 2) // through the log, or as tables
		db := mustOpen(t, o)
		if got := txidOf(t, db); got != txid {
			t.Fatalf("txid %d, want %d", got, txid)
		}
		mustHold(t, db, j.want)
		for j.cut == noCut {
			j.cut = []cut{noCut, noCut, noCut, noCut, cutRequest, cutAnswer}[rng.IntN(6)]
			var err error
			switch rng.IntN(5) {
			case 0:
				err = db.CompactJournal(t.Context())
			case 1:
				err = db.TrimLedger(t.Context(), txid)
			default:
				s := setOf("counts", 4, add(fmt.Sprint(rng.IntN(5)), 1), set(fmt.Sprint("k", txid), "v"), del(fmt.Sprint("k", txid-3)))
				if err = db.Commit(t.Context(), []Commit{commitOf(txid+1, s)}); j.cut != noCut && (!errors.Is(err, ErrUnknownOutcome) || db.Err() == nil) {
					t.Fatalf("a commit that was cut off: %v", err)
				}
				if j.cut != cutRequest {
					j.want.apply(s)
					txid++
				}
			}
			if !errors.Is(err, errCut) {
				j.must(err)
			}
		}
		mustClose(t, db)
	}
	var begun, kept, stale int
	j.must(j.sql.QueryRowContext(t.Context(), `SELECT images, (SELECT count(DISTINCT image) FROM tridentd_journal_images),
		(SELECT count(*) FROM tridentd_journal_writes w WHERE w.end_offset <= j.image_offset) FROM tridentd_journals j`).Scan(&begun, &kept, &stale))
	if begun < 10 || kept > 2 || stale > 0 {
		t.Errorf("%d images begun, %d kept, %d writes that an image has replaced", begun, kept, stale)
	}
}

// TestJournalBeginsWithTheDirectory has a store of several records' size go into an empty journal, at the second attempt.
func TestJournalBeginsWithTheDirectory(t *testing.T) {
	j, fs := newJournal(t), vfs.NewMem()
	large := strings.Repeat("x", imageRecordBytes*2/3)
	j.add(testOptions(fs), set("a", large), set("b", large), set("c", large), add("n", 1))
	j.cut = cutRequest
	if _, err := Open(t.Context(), j.options(fs)); !errors.Is(err, errCut) {
		t.Fatal(err)
	}
	j.cut = noCut
	_, err := Open(t.Context(), j.options(vfs.NewMem()))
	wantCode(t, err, batch.CodeStoreMissing, "at txid 4 was being copied")
	j.add(j.options(fs), add("n", 1))
	j.holds(vfs.NewMem())
}

// TestJournalCrashWhileLoading loses power at each write of replacing a directory that the image has passed.
func TestJournalCrashWhileLoading(t *testing.T) {
	j, old, other := newJournal(t), vfs.NewCrashableMem(), vfs.NewMem()
	j.add(j.options(old), add("n", 1))
	j.holds(other)
	j.add(testOptions(other), add("n", 2))
	j.must(Push(t.Context(), j.options(other)))
	j.add(j.options(other), add("n", 4))
	var mu sync.Mutex
	var crashes []vfs.FS
	j.must(Pull(t.Context(), j.options(errorfs.Wrap(old, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			crashes = append(crashes, old.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100 * (len(crashes) % 2), RNG: rand.New(rand.NewPCG(1, 1))}))
		}
		return nil
	})))))
	if len(crashes) < 50 {
		t.Errorf("%d writes", len(crashes))
	}
	for _, fs := range crashes {
		j.holds(fs)
	}
}

// TestJournalDiverged: a directory with writes that the journal hasn't is refused, and stays as it is.
func TestJournalDiverged(t *testing.T) {
	j, fs := newJournal(t), vfs.NewMem()
	refused := func(texts ...string) {
		t.Helper()
		_, err := Open(t.Context(), j.options(fs))
		wantCode(t, err, batch.CodeStoreForeign, texts...)
	}
	j.add(j.options(fs), add("n", 1))
	j.exec("CREATE TABLE backup AS TABLE tridentd_journals")
	j.add(j.options(fs), add("n", 1))
	j.exec("UPDATE tridentd_journals SET (end_offset, stamp, txid) = (SELECT end_offset, stamp, txid FROM backup)")
	j.exec("DELETE FROM tridentd_journal_writes WHERE end_offset > (SELECT end_offset FROM backup)")
	refused("at txid 2, is not a copy", "at txid 1: it has writes that the journal lacks")

	want := j.want.clone()
	j.add(j.options(vfs.NewMem()), add("n", 5), add("n", 5))
	refused("at txid 3: it has writes that the journal lacks")

	j.want = want
	j.add(testOptions(fs), add("n", 1))
	refused("it was changed without the journal")
	j.must(Push(t.Context(), j.options(fs)))
	j.holds(vfs.NewMem())
}

func TestJournalDamaged(t *testing.T) {
	for _, damage := range []string{
		"UPDATE tridentd_journal_writes SET record = set_byte(record, 30, get_byte(record, 30) # 1)",
		"UPDATE tridentd_journal_images SET record = 'x'",
		"DELETE FROM tridentd_journal_images WHERE part = 0",
		"DELETE FROM tridentd_journal_images WHERE part = 1",
		"DELETE FROM tridentd_journal_writes WHERE end_offset = (SELECT min(end_offset) FROM tridentd_journal_writes)",
		"DELETE FROM tridentd_journal_writes WHERE end_offset = (SELECT max(end_offset) FROM tridentd_journal_writes)",
	} {
		j := newJournal(t)
		j.add(j.options(vfs.NewMem()), add("n", 1), add("n", 1))
		j.exec(damage)
		_, err := Open(t.Context(), j.options(vfs.NewMem()))
		wantCode(t, err, batch.CodeStoreDamaged, "the journal in postgres")
	}
}

func TestJournalHasStagedStates(t *testing.T) {
	j := newJournal(t)
	o := j.options(vfs.NewMem())
	o.streamBytes = 100
	host := mustOpen(t, o)
	j.want = fillAndSwitch(t, host)
	mustClose(t, host)
	j.holds(vfs.NewMem())
}

func TestAStreamToTheJournalLeavesRoomForTheHost(t *testing.T) {
	fs := &smallFS{FS: vfs.NewMem()}
	fs.free.Store(1 << 40)
	o := newJournal(t).options(fs)
	o.streamBytes = 100
	host := mustOpen(t, o)
	defer mustClose(t, host)
	fillDisk := func() error { // it is called after the write has been admitted
		fs.free.Store(DefaultMinFreeBytes + 2*hostWriteBytes)
		return nil
	}
	staged, err := OpenStaged(t.Context(), host, 1<<20, fillDisk)
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, staged)
	var rows []state.Write
	for i := range 4 * pauseOperations {
		rows = append(rows, set(fmt.Sprintf("%06d", i), strings.Repeat("x", hostWriteBytes/pauseOperations)))
	}
	err = staged.Commit(t.Context(), []Commit{commitOf(1, setOf("a", 4, rows...))})
	wantCode(t, err, batch.CodeStoreFull, "no room for the new rows")
	mustCommit(t, host, commitOf(1, setOf("b", 4, set("k", "1"))))
}
