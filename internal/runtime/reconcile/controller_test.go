package reconcile

import (
	"errors"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
)

func TestBackoffStaysShortOnlyInAnOutage(t *testing.T) {
	cause := errors.New("it failed")
	down := batch.NewError(batch.Transient, batch.CodeUnavailable, "connect", cause, "")
	refused := batch.NewError(batch.Permanent, batch.CodePlanChanged, "reload", cause, "")
	pauses := map[error]time.Duration{down: 10 * time.Second, refused: 128 * time.Second, cause: 128 * time.Second}
	for err, want := range pauses {
		var l loop
		var got time.Duration
		l.machine.Want([]lifecycle.Change{{Priority: lifecycle.Repair}})
		for range 8 {
			l.machine.Begin(time.Now().Add(time.Hour))
			l.interrupt = func() {}
			l.work.end = func(_ error, pause time.Duration) { got = pause }
			l.end(err, false)
		}
		if got != want {
			t.Errorf("after %q the pause is %s, want %s", err, got, want)
		}
	}
}
