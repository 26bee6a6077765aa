package track

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/base/index/indextest"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// The rows of these tests are times, in whole seconds. null stands for none.
const null = -1

var operators = map[string]func(row, bound int) bool{
	"<":  func(row, bound int) bool { return row < bound },
	"<=": func(row, bound int) bool { return row <= bound },
	">":  func(row, bound int) bool { return row > bound },
	">=": func(row, bound int) bool { return row >= bound },
	"=":  func(row, bound int) bool { return row == bound },
	"<>": func(row, bound int) bool { return row != bound },
}

func changeOf(side, second int, weight int64) plan.Change {
	v := value.NullValue()
	if second != null {
		v = value.TimeOf(int64(second) * int64(time.Second))
	}
	row := AppendRow(nil, side, enc.AppendBytes(nil, value.AppendKey(nil, v)))
	return plan.Change{Row: fmt.Append(row, second), Weight: weight}
}

// tracker runs an operator with one comparison, as the executor does.
type tracker struct {
	t        *testing.T
	settings Settings
	op       plan.Operator
	holds    func(row, bound int) bool
	values   map[string][]byte
	indexed  indextest.Store
	results  map[string]int // by row and outcome
	emitted  int
}

func newTracker(t *testing.T, operator string, s Settings) *tracker {
	clock := sqlfunc.Clock("now()", 0).X
	s.Tests = []*scalar.Expr{sqlfunc.Compare(operator, sqlfunc.ForecastArgument(0, clock.Type.Type), clock)}
	s.Arguments = []int{1}
	e := plan.NewExchange("track", nil)
	Install(e, state.Schema{Name: "track"}, s)
	return &tracker{
		t: t, settings: s, op: e.NewOperator(), holds: operators[operator],
		values: map[string][]byte{}, results: map[string]int{},
	}
}

func (k *tracker) count(weight int) func([]byte) error {
	return func(encoded []byte) error {
		r, err := ReadResult(encoded)
		if err != nil {
			return err
		}
		fields, fieldsErr := r.Fields()
		outcome, _, err := value.ViewBinary(r.Outcomes)
		text := string(fields)
		if !outcome.IsNull() {
			text += fmt.Sprint(" ", outcome.Str() == sqlfunc.OutcomeTrue)
		}
		k.emitted++
		k.results[text] += weight
		if k.results[text] == 0 {
			delete(k.results, text)
		}
		return cmp.Or(fieldsErr, err)
	}
}

// try runs the keys that have changes, or whose timers are due.
func (k *tracker) try(second int, changes ...plan.Change) error {
	now := time.Unix(int64(second), 0)
	deltas := map[string][][]byte{}
	for key, val := range k.values {
		if k.op.Wake(val) <= now.UnixNano() {
			deltas[key] = nil
		}
	}
	for _, c := range changes {
		key := string(k.settings.AppendKey(nil, c.Row))
		deltas[key] = append(deltas[key], c.Append(nil))
	}
	for key, own := range deltas {
		c := &plan.KeyContext{
			Batch: &batch.Batch{Time: now}, Now: now.UnixNano(), Index: k.indexed.Index(), Emit: k.count(1), Retract: k.count(-1),
		}
		c.Index.Select(0, []byte(key))
		c.Index.Fail(c.Changes.Load(plan.Consolidated, own))
		val, keep, err := k.op.Key(c, []byte(key), k.values[key], own)
		if err = cmp.Or(c.Index.Err(), err); err != nil {
			return err
		}
		k.indexed.Commit(c.Index.Writes())
		delete(k.values, key)
		if keep {
			k.values[key] = bytes.Clone(val)
		}
	}
	return nil
}

func (k *tracker) run(second int, changes ...plan.Change) {
	k.t.Helper()
	if err := k.try(second, changes...); err != nil {
		k.t.Fatal(err)
	}
}

// check compares the results with those of comparing each row with the bound.
func (k *tracker) check(rows []int, bound int) {
	k.t.Helper()
	want := map[string]int{}
	for _, row := range rows {
		if row == null || bound == null {
			want[fmt.Sprint(row)]++
		} else {
			want[fmt.Sprint(row, k.holds(row, bound))]++
		}
	}
	if !maps.Equal(k.results, want) {
		k.t.Fatalf("with the bound %d, the results are %v, want %v", bound, k.results, want)
	}
}

var trackers = map[string]Settings{
	"subquery":           {},
	"clock":              {FollowsClock: true},
	"clock, forgetting":  {FollowsClock: true, Forgets: true},
	"timers":             {FollowsClock: true, ByTimer: true},
	"timers, forgetting": {FollowsClock: true, ByTimer: true, Forgets: true},
}

func TestOutcomesFollowTheBound(t *testing.T) {
	const seconds = 24
	for name, s := range trackers {
		for operator := range operators {
			t.Run(name+" "+operator, func(t *testing.T) {
				k, r := newTracker(t, operator, s), rand.New(rand.NewPCG(1, 2))
				rows, bound := []int{null}, null
				k.run(0, changeOf(0, null, 1))
				for now := range seconds {
					var changes []plan.Change
					if i := r.IntN(3 * seconds); i < len(rows) && !s.Forgets {
						changes = append(changes, changeOf(0, rows[i], -1))
						rows = slices.Delete(rows, i, i+1)
					}
					for range r.IntN(4) {
						rows = append(rows, r.IntN(seconds))
						changes = append(changes, changeOf(0, rows[len(rows)-1], 1))
					}
					next := now
					if !s.FollowsClock {
						next = max(r.IntN(seconds+4)-4, null)
						changes = append(changes, moveOfSubquery(bound, next)...)
					}
					bound = next
					k.run(now, changes...)
					k.check(rows, bound)
				}
				if s.Forgets {
					k.run(seconds)
					k.check(rows, seconds)
					if len(k.values) > 0 {
						t.Errorf("%d keys remain after the clock has passed all rows", len(k.values))
					}
				}
			})
		}
	}
}

// moveOfSubquery returns the changes of side 1. For a null bound, the subquery has no row.
func moveOfSubquery(from, to int) (changes []plan.Change) {
	if from != null {
		changes = append(changes, changeOf(1, from, -1))
	}
	if to != null {
		changes = append(changes, changeOf(1, to, 1))
	}
	return changes
}

func TestAMoveReplacesOnlyTheRowsThatItCrosses(t *testing.T) {
	k := newTracker(t, "<", Settings{})
	changes := moveOfSubquery(null, 500)
	for row := range 1000 {
		changes = append(changes, changeOf(0, row, 1))
	}
	k.run(0, changes...)
	k.emitted = 0
	k.run(0, moveOfSubquery(500, 503)...)
	if k.emitted != 6 {
		t.Errorf("crossing 3 rows emits and retracts %d results", k.emitted)
	}
}

func TestARowWhoseRequiredConditionCanNoLongerHoldIsDeleted(t *testing.T) {
	for _, byTimer := range []bool{false, true} {
		k := newTracker(t, ">", Settings{FollowsClock: true, Forgets: true, Required: 1, ByTimer: byTimer})
		k.run(0, changeOf(0, 2, 1), changeOf(0, 9, 1))
		k.check([]int{2, 9}, 0)
		k.run(5)
		k.check([]int{9}, 5)
	}
}

func TestRetractingAnUnknownRowFails(t *testing.T) {
	for name, s := range trackers {
		if err := newTracker(t, "<", s).try(0, changeOf(0, 1, -1)); !errors.Is(err, index.ErrNotInserted) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
