package changeplan

import (
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// waitingRows are facts in which a number of rows wait in every operator, and all input is gone.
type waitingRows int64

func (n waitingRows) Waiting(plan.Holder) (int64, bool) { return int64(n), n > 0 }
func (waitingRows) HasRead(string) bool                 { return true }
func (waitingRows) HasInput(string) bool                { return false }
func (waitingRows) IsDerived(string) bool               { return false }
func (waitingRows) HarmOfGap(string) string             { return plan.UndeclaredHarm }
func (waitingRows) ReplacesKeptRows(string) bool        { return false }
func (waitingRows) KeepsWindows(string) bool            { return false }
func (waitingRows) HasSessions(string) bool             { return false }
func (waitingRows) MayLackWindows(string) bool          { return false }
func (waitingRows) Followers(string) []string           { return nil }
func (waitingRows) HasOtherTimers(string) bool          { return false }

// removingJoin returns a change that removes the join before a sink, and keeps a total.
func removingJoin(t *testing.T, d plandiff.Decisions, waiting waitingRows) Change {
	t.Helper()
	define := func(name string) plan.StateDefinition {
		return plan.StateDefinition{Schema: state.Schema{Name: name}, Paths: []plan.Path{{Source: "in", Steps: []string{name}}}}
	}
	is := plan.Definition{
		Sources: []plan.Part{{Name: "in"}}, Flows: []plan.Flow{{Name: plan.SinkFlow("out")}},
		States: []plan.StateDefinition{define("total")}, Roles: plan.Roles{},
	}
	was := is
	was.States = []plan.StateDefinition{define("a.join"), define("total")}
	was.Roles = plan.Roles{"a.join": {Role: plan.RoleJoin, Owner: "a"}}
	was.Holders = []plan.Holder{{State: "a.join", Item: "unmatched row", Sinks: []string{"out"}}}
	r, err := plandiff.Resolve(was, is, []state.Schema{{Name: "a.join"}, {Name: "total"}}, d)
	if err != nil {
		t.Fatal(err)
	}
	return Change{Was: &was, Is: &is, MayLose: true, Decisions: d, Resolution: r, Fills: new(fillplan.Plan), Facts: waiting}
}

func TestWhichDecisionsAllowTheLossOfWaitingRows(t *testing.T) {
	for name, c := range map[string]struct {
		decisions  plandiff.Decisions
		acceptLoss []string
		waiting    waitingRows
		isAllowed  bool
	}{
		"none":              {waiting: 160},
		"accept":            {decisions: plandiff.Decisions{Accept: true}, waiting: 160},
		"another's loss":    {acceptLoss: []string{"total"}, waiting: 160},
		"the sink's loss":   {acceptLoss: []string{"out"}, waiting: 160, isAllowed: true},
		"drop":              {decisions: plandiff.Decisions{Drop: []string{"a.join"}}, waiting: 160, isAllowed: true},
		"no row that waits": {isAllowed: true},
	} {
		change := removingJoin(t, c.decisions, c.waiting)
		change.Decisions.AcceptLoss = c.acceptLoss
		p := Assess(change)
		if err := p.Permit(nil); (err == nil) != c.isAllowed {
			t.Errorf("%s: Permit returns %v", name, err)
		}
		isStated := slices.ContainsFunc(p.Losses, func(l Loss) bool { return l.What == Missed && l.Name == "out" && l.Count == 160 })
		if isStated != (c.waiting > 0) {
			t.Errorf("%s: the losses are %v", name, p.Losses)
		}
	}
}

func TestAPlanPermitsOnlyWhatItHasAssessed(t *testing.T) {
	p := Assess(removingJoin(t, plandiff.Decisions{Drop: []string{"a.join"}}, 0))
	if err := p.Permit([]string{"a.join"}); err != nil {
		t.Error(err)
	}
	for _, other := range []*Plan{p, nil} {
		if err := other.Permit([]string{"total"}); err == nil || !strings.Contains(err.Error(), "total") {
			t.Errorf("deleting a state that is kept gives %v", err)
		}
	}
}
