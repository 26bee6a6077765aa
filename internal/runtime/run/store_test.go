package run

import (
	"errors"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/internal/plan"
)

// A term stops waiting for a Reopen that hangs. When that call continues it must not keep the data directory, which
// the next leader needs.
func TestReopenAfterTheTermKeepsNothingOpen(t *testing.T) {
	t.Parallel()
	s := newStore(&Config{Plan: &plan.Plan{Name: "p"}, Dir: t.TempDir()}, hclog.NewNullLogger())
	term := func() {
		t.Helper()
		if _, err := s.open(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := s.detach().Close(); err != nil {
			t.Fatal(err)
		}
	}
	lateReopen := func(want error) {
		t.Helper()
		if _, err := s.Reopen(t.Context()); !errors.Is(err, errEnded) {
			t.Fatalf("Reopen: %v, want %v", err, errEnded)
		}
		if _, err := s.Snapshot(); !errors.Is(err, want) {
			t.Fatalf("Snapshot: %v, want %v", err, want)
		}
	}
	term()
	lateReopen(errEnded)
	s.standBy()
	lateReopen(errStandby)
	term()
}
