package inbox

import (
	"errors"
	"testing"

	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/format/rowchange"
	"github.com/tridentd/tridentd/internal/op/replica"
)

var (
	missed        = receiver.Suspension{Cause: "missed"}
	suspendRecord = string(replica.SuspendRecord(missed))
)

// suspendedRig has the table a suspended, and a later change of b. No batch has read either.
func suspendedRig(t *testing.T) *rig {
	r := newRig(t, "a", "b")
	r.add(0, "a1", 0)
	r.add(1, "b1", 0)
	r.commit(1, true)
	r.expect(r.batch(0), "a1 b1")
	for range 2 { // each session says so again
		r.must(r.Suspend(t.Context(), map[string]receiver.Suspension{"a": missed}))
	}
	r.add(1, "b2", 0)
	r.commit(2, true)
	return r
}

func (r *rig) resume() {
	r.add(0, string(rowchange.Resume), 0)
	r.commit(2, false)
	r.expect(r.batch(1), "")
	r.commit(3, true)
}

func TestOtherTablesAdvanceDuringASuspension(t *testing.T) {
	t.Parallel()
	r := suspendedRig(t)
	r.must(r.Save(t.Context(), nil))
	r.restart()
	r.expect(r.Saved().Load, "a")
	r.expect(r.batch(0), suspendRecord)
	r.expect(r.batch(0), "b2")
	r.resume()
	r.expect(r.batch(0), "U")
	r.expect(r.Saved().Load, "")
}

func TestTheSuspensionOfAnEssentialTableBlocksBatches(t *testing.T) {
	t.Parallel()
	r := suspendedRig(t)
	r.in.lanes[0].Essential = true
	r.expect(r.batch(0), suspendRecord)
	r.expect(r.batch(0), "")
	if r.in.Emitter("a").Status()[0].Err == nil {
		t.Error("the status does not say that batches wait")
	}
	r.resume()
	r.expect(r.batch(1), "U b2")
}

func TestAFailureDuringASuspensionBlocksBatches(t *testing.T) {
	t.Parallel()
	r, failure := suspendedRig(t), errors.New("division by zero")
	if !r.in.Postpone(nil, failure) {
		t.Fatal("the failure counts")
	}
	r.expect(r.batch(0), "")
	r.resume()
	r.expect(r.batch(1), suspendRecord+" U b2")
	if r.in.Postpone(nil, failure) {
		t.Error("a failure after the suspension does not count")
	}
}

// Such a table may have been dropped, and then stays suspended.
func TestATableThatNoViewReadsExplainsNoFailure(t *testing.T) {
	t.Parallel()
	r := suspendedRig(t)
	r.in.lanes[0].Unread = true
	if r.in.Postpone(nil, errors.New("division by zero")) {
		t.Error("the batches wait")
	}
}
