package cluster

import (
	"errors"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/enc"
)

func TestRepeatedPauseDoesNotUndoAResume(t *testing.T) {
	var requests pauseRequests
	var applied []bool
	apply := func(id uint64, paused bool) error {
		request := enc.AppendBool(enc.AppendUint64(nil, id), paused)
		return requests.apply(request, func(paused bool) { applied = append(applied, paused) })
	}
	if err := errors.Join(apply(1, true), apply(2, false), apply(1, true)); err != nil {
		t.Fatal(err)
	}
	requests.close()
	if err := apply(3, true); !errors.Is(err, errNotYet) {
		t.Errorf("after the master has closed: %v", err)
	}
	if !slices.Equal(applied, []bool{true, false}) {
		t.Errorf("applied %v", applied)
	}
}
