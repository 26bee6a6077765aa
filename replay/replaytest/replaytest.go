// Package replaytest lets a pipeline's tests assert that it is deterministic. The same records in the same batches must
// produce the same bytes on a second run, with any number of procs and batches in flight, and after any crash.
//
//	func TestReplay(t *testing.T) {
//		replaytest.Verify(t, build, replaytest.Live{Records: 100_000}) // what the pipeline's topics hold
//	}
//
// The input is a bounded part of the pipeline's sources ([Live]), a recording stored with the test ([Recorded]), or the
// ledger of an existing store ([Ledger]). Nothing is written to any server: no offset is committed, no lock is taken,
// and the states are built in memory.
//
// A difference fails the test. The failure names the function that has caused it, with its file and line, the record
// and both values. Package enginetest does the same for records written in the test.
package replaytest

import (
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/retest"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/replay"
)

// Input is where the records come from: Live, Recorded or Ledger.
type Input interface {
	// verify runs the pipeline on the input, and describes the first difference. It returns "" if there is none.
	// It reports the rejected rows to t.
	verify(t testing.TB, build func() *engine.Pipeline, check *retest.Check) (difference string, err error)
}

// Verify asserts that a pipeline's results depend only on its input. It calls build for each run, which also exposes
// state that a function holds privately. It sets GOMAXPROCS, so do not use it in parallel tests.
//
// It logs a summary of the rejected rows, and fails if all records of a source are rejected or left waiting
// because they are in the future.
//
// With [Live] and [Recorded], it makes the checks of enginetest.Deterministic. Like that, it runs the calling test
// again in a child process, up to this call, and fails if that does not get there. TRIDENTD_TEST_IN_PROCESS=1 in the
// environment turns the child process off.
func Verify(t testing.TB, build func() *engine.Pipeline, in Input) {
	t.Helper()
	check := retest.Begin(t, func() (*plan.Plan, error) { return build().Plan() })
	if check == nil {
		return
	}
	difference, err := in.verify(t, build, check)
	if difference != "" {
		t.Errorf("%s", difference)
	}
	if err != nil {
		t.Errorf("%v", err)
	}
}

// Crashes is the number of crash points to test, spread evenly over the run.
const Crashes = 20

func verify(check *retest.Check, in *scripted.Input, more ...scripted.Circumstances) (string, error) {
	return check.Verify(in, scripted.Options{Crashes: Crashes, More: more})
}

// Ledger is the parent of a pipeline's data directory. The recorded batches are rerun and compared with the ledger and
// the states. The sources must still hold the records, and no process may be using the directory.
type Ledger string

func (dir Ledger) verify(t testing.TB, build func() *engine.Pipeline, _ *retest.Check) (_ string, err error) {
	t.Helper()
	ctx := t.Context()
	name := build().Name()
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: filepath.Join(string(dir), name), Pipeline: name, ReadOnly: true})
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	snap, err := db.Store().Load(ctx)
	if err != nil {
		return "", err
	}
	if snap.Txid == 0 {
		return "", errNoInput(fmt.Sprintf("the ledger in %s has no batch", string(dir)))
	}
	for _, procs := range []int{1, 2, 16} {
		_, err := replay.Verify(ctx, build(), replay.Options{Store: db, Procs: procs, Pending: procs})
		if d, ok := errors.AsType[*replay.Different](err); ok {
			return fmt.Sprintf("with %d procs: %v", procs, d), nil
		}
		if err != nil {
			return "", err
		}
	}
	return "", checkLedger(t, build, db)
}

// errNoInput returns the error for an empty input, with which a test would pass without checking anything.
func errNoInput(what string) error {
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "verify", errors.New(what), "give the test input that has records: without any, nothing is proved")
}
