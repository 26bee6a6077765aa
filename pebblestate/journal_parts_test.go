//go:build realsql

package pebblestate

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// cutAfter cuts a journal's connection at one of its next records.
type cutAfter struct {
	*cutJournal
	left int
	how  cut
}

func (j *cutAfter) Append(ctx context.Context, after, to txstate.Mark, record []byte) error {
	j.left--
	if j.left == 0 {
		j.cut = j.how
		defer func() { j.cut = noCut }()
	}
	return j.cutJournal.Append(ctx, after, to, record)
}

// A write of several parts is cut off at each of its records. A follower, an image and a new directory must all see it
// whole or not at all.
func TestJournalTakesAWriteInParts(t *testing.T) {
	ctx, j, r := t.Context(), newJournal(t), rand.New(rand.NewPCG(3, 3))
	j.add(j.options(vfs.NewMem()), set("first", "1"))
	follower, err := OpenFollower(ctx, j.options(vfs.NewMem()))
	j.must(err)
	defer func() { mustClose(t, follower) }()
	dir, outcomes := vfs.NewMem(), map[string]int{}
	for round := range 14 {
		cutter := &cutAfter{cutJournal: j, left: 1 + round/2, how: []cut{cutRequest, cutAnswer}[round%2]}
		o := j.options(dir)
		o.Journal, o.partBytes, o.tableKeys = cutter, 300, 20
		db, s := mustOpen(t, o), anySet(r, "a")
		txid := txidOf(t, db) + 1
		err := db.Commit(ctx, []Commit{commitOf(txid, spilled(t, s))})
		if err != nil && !errors.Is(err, ErrUnknownOutcome) {
			t.Fatal(err)
		}
		mustClose(t, db)
		db = mustOpen(t, j.options(dir))
		done := txidOf(t, db) == txid
		outcomes[fmt.Sprint(err == nil, done)]++
		if done {
			j.want.apply(s)
		}
		mustHold(t, db, j.want)
		if done && db.rec.hasParts {
			t.Errorf("round %d: parts are left after the commit", round)
		}
		_, err = follower.Follow(ctx)
		j.must(err)
		mustHold(t, follower, j.want)
		if round%3 == 0 {
			j.must(db.sendImage(ctx))
		}
		mustClose(t, db)
		j.holds(vfs.NewMem())
	}
	if len(outcomes) != 3 || outcomes["true false"] > 0 {
		t.Errorf("rounds by whether Commit succeeded and whether the write is there: %v", outcomes)
	}
}

// The rows are random, so that no compression makes one record of them.
func TestJournalTakesMoreThanOneRecordHolds(t *testing.T) {
	size := minStreamBytes
	if testenv.Full() {
		size = journalBatchBytes
	}
	j, rng := newJournal(t), rand.NewChaCha8([32]byte{})
	var writes []state.Write
	for i := range size>>12 + 1 {
		writes = append(writes, setKey(fmt.Sprint(i), make([]byte, 1<<12)))
		_, _ = rng.Read(writes[i].Value)
	}
	db, s := mustOpen(t, j.options(vfs.NewMem())), setOf("a", 4, writes...)
	mustCommit(t, db, commitOf(1, s))
	mustClose(t, db)
	j.want.apply(s)
	j.holds(vfs.NewMem())
	var largest int
	j.must(j.sql.QueryRowContext(t.Context(), `SELECT max(length(record)) FROM tridentd_journal_writes`).Scan(&largest))
	if largest > 2*partBytes {
		t.Errorf("a record has %d bytes", largest)
	}
}
