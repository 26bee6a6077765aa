package run

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
)

// planOfViews has one stage for each view.
func planOfViews(names ...string) *plan.Plan {
	p := &plan.Plan{InSQL: true, Outline: &plan.Outline{File: "shop.sql"}}
	p.SQLColumns = map[string][]plan.SQLColumn{}
	for _, name := range names {
		p.SQLColumns[name] = nil
		p.Exchanges = append(p.Exchanges, &plan.Exchange{Name: name})
		p.Outline.Relations = append(p.Outline.Relations, &plan.Relation{Name: name, Kind: plan.KindMaterializedView})
		p.Outline.Internals = append(p.Outline.Internals, &plan.Internal{Name: name, Role: "join", Serves: []string{name}})
	}
	return p
}

func TestASlowStepAfterALongerOneIsNamedAndDropped(t *testing.T) {
	p := planOfViews("large", "twins", "other")
	progress := monitor.Progress{{Stage: 0, Worked: time.Hour}, {Stage: 1, Worked: time.Minute, Active: true}}
	w := slowWork{txid: 1, working: 1, elapsed: time.Hour + time.Minute, plan: p, outline: p.Outline, progress: progress}
	if got := w.cause(); !strings.Contains(got, "view large") || !strings.Contains(got, "now the join in view twins") {
		t.Errorf("got %s", got)
	}
	if !editShortens(p, planOfViews("large", "other"), progress) {
		t.Error("removing the running view keeps the batch")
	}
	if editShortens(p, planOfViews("large", "twins"), progress) {
		t.Error("removing another view drops the batch")
	}
}

func TestASlowCommitBlamesOnlyAViewThatHasTakenLong(t *testing.T) {
	p := planOfViews("total")
	for worked, want := range map[time.Duration]bool{300 * time.Millisecond: false, 6 * time.Second: true} {
		w := slowWork{txid: 1, working: 1, elapsed: slowAfter, committing: true, plan: p, outline: p.Outline}
		w.progress = monitor.Progress{{Worked: worked}}
		if got := w.cause(); strings.Contains(got, "view total") != want {
			t.Errorf("after %s of work: %s", worked, got)
		}
	}
}

func TestASlowServerIsNoTimeoutOfTheBatch(t *testing.T) {
	err := batch.NewError(batch.Transient, batch.CodeTimeout, "read", context.DeadlineExceeded, "")
	if isProcessingTimeout(err) {
		t.Errorf("%v counts as batch.timeout", err)
	}
}
