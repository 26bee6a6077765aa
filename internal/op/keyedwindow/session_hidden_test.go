package keyedwindow

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/op/optest"
	"github.com/tridentd/tridentd/internal/plan"
)

// sessionRows has what the log of an optest.Key has done to the output, and has emitted.
type sessionRows struct {
	stored  map[string]string
	emitted []string
	deletes int
}

func (r *sessionRows) apply(log []string) {
	keyBytes := len(sessionKey(nil, 0, 0, []byte("k")))
	for _, line := range log {
		switch op, rest, _ := strings.Cut(line, " "); op {
		case "put":
			r.stored[rest[:keyBytes]] = rest[keyBytes:]
		case "delete":
			delete(r.stored, rest)
			r.deletes++
		default:
			r.emitted = append(r.emitted, line)
		}
	}
}

// The operator may begin to hide its open sessions in any batch. With a small gap, they move into the index.
func TestHiddenSessionsEndWithTheSameRows(t *testing.T) {
	counts := Aggregate{Merge: aggcell.Merge, Update: MergeInto(aggcell.Merge)}
	for seed := range uint64(12) {
		rng := rand.New(rand.NewPCG(seed, 3))
		gap, hidesFrom := []int64{1, 40}[seed%2], int64(seed/2)
		op := func() *Session { return &Session{Aggregate: counts, Gap: gap, Retention: 1e9, Emit: plan.EmitCloses} }
		hiding := op()
		shownKey, hiddenKey := optest.NewKey(t, op()), optest.NewKey(t, hiding)
		shown, hidden := sessionRows{stored: map[string]string{}}, sessionRows{stored: map[string]string{}}
		for n := range int64(20) {
			var deltas [][]byte
			for range rng.IntN(200) {
				deltas = append(deltas, AppendDelta(nil, &Delta{Time: 100*n + rng.Int64N(4000), Cells: aggcell.AppendCount(nil, 1)}))
			}
			hiding.HidesOpen = n >= hidesFrom
			shown.apply(shownKey.Run(100*n, deltas))
			hidden.apply(hiddenKey.Run(100*n, deltas))
			if hidesFrom == 0 && (len(hidden.stored) != len(hidden.emitted) || hidden.deletes > 0) {
				t.Fatalf("seed %d: %d rows and %d deletions for %d closed sessions", seed, len(hidden.stored), hidden.deletes, len(hidden.emitted))
			}
		}
		shown.apply(shownKey.Run(1e6, nil))
		hidden.apply(hiddenKey.Run(1e6, nil))
		if len(shown.emitted) == 0 || !slices.Equal(hidden.emitted, shown.emitted) || !maps.Equal(hidden.stored, shown.stored) {
			t.Errorf("seed %d: %d results and %d rows differ from the %d and %d of shown sessions",
				seed, len(hidden.emitted), len(hidden.stored), len(shown.emitted), len(shown.stored))
		}
	}
}
