package calls

import (
	"errors"
	"testing"
)

func TestOccasionalFailuresAreNotReported(t *testing.T) {
	var requests tally
	var request streak
	unavailable := errors.New("unavailable")
	for range 5 {
		requests.extend(&request, unavailable)
	}
	if err := requests.get().Err; err != nil {
		t.Errorf("after five failures: got %v, want no error", err)
	}
	requests.extend(&request, unavailable)
	if err := requests.get().Err; !errors.Is(err, unavailable) {
		t.Errorf("after six failures: got %v, want %v", err, unavailable)
	}
}
