package yaml_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/spec"
)

// loadConditionalJoin loads a join of a file with itself whose condition calls f.
func loadConditionalJoin(t *testing.T, f func(int64) (bool, error), purity spec.Purity) (*spec.Pipeline, error) {
	t.Helper()
	dir := t.TempDir()
	path := filepath.Join(dir, "pairs.yaml")
	err := errors.Join(os.WriteFile(filepath.Join(dir, "in.jsonl"), []byte(`{"n": 1}`+"\n"), 0o600), os.WriteFile(path, []byte(`
pipeline: pairs
sources:
  rows: {file: {paths: [in.jsonl]}, decode: json, types: {n: int}, on_bad_record: skip}
streams:
  pairs:
    from: rows
    steps:
      - join: {with: rows, kind: left, on: {n: n}, as: o, unbounded: true, where: wanted(o.n)}
      - aggregate: {rows: count()}
`), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	return spec.Load(path, spec.Options{Functions: []spec.Func{spec.Function("wanted", f, purity)}})
}

func TestJoinConditionMustBePure(t *testing.T) {
	_, err := loadConditionalJoin(t, func(int64) (bool, error) { return true, nil }, spec.Outside)
	if err == nil || !strings.Contains(err.Error(), "is not pure") {
		t.Errorf("got %v", err)
	}
}

func TestJoinConditionIsRetriedAfterATransientError(t *testing.T) {
	var calls atomic.Int64
	p, err := loadConditionalJoin(t, func(int64) (bool, error) {
		if calls.Add(1) == 1 {
			return false, engine.Transient(errors.New("not now"))
		}
		return true, nil
	}, spec.Pure)
	if err != nil {
		t.Fatal(err)
	}
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	var failures []error
	o := engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true, Observer: &failing{each: func(err error) { failures = append(failures, err) }}}
	if err := engine.Run(t.Context(), engine.Wrap(pl), o); err != nil || len(failures) != 1 || calls.Load() != 2 {
		t.Errorf("%d calls, failures %v: %v", calls.Load(), failures, err)
	}
}

func TestAntiJoinRejectsTheSamePairsInAnyBatches(t *testing.T) {
	pay := func(amount string, at int) string {
		return fmt.Sprintf(`{"order":"a","amount":%s,"paid_at":%q}`, amount, stamp(at))
	}
	placed := []string{order("a", 5, 100)}
	build := joining(t, "30s", `
  unpaid:
    from: orders
    steps:
      - join: {with: payments, kind: anti, on: {id: order}, within: 10s, as: p, where: p.amount >= amount}
      - aggregate: {n: count()}
`)
	good, bad := pay("9", 101), pay(`"much"`, 102)
	for name, in := range map[string][]enginetest.Input{
		"one batch":   {{"orders": placed, "payments": {good, bad}}},
		"two batches": {{"orders": placed, "payments": {good}}, {"payments": {bad}}},
	} {
		if rejected := enginetest.Run(t, build(), in...).Rejected(); len(rejected) != 1 {
			t.Errorf("%s: rejected %+v, want the pair with the second payment", name, rejected)
		}
	}
}
