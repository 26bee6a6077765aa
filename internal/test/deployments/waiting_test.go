package deployments

import (
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/filesink"
)

// unmatched returns a pipeline whose sink gets numbers. If joins is set, each first waits for a match that never comes.
func unmatched(joins bool, opts ...engine.PipelineOption) *engine.Pipeline {
	p := engine.New("numbers", opts...)
	all := numbers(p, 3).EventTime(func(n int64) time.Time { return time.Unix(n, 0) }, 0)
	if joins {
		all = engine.AntiJoin(all, all.Filter(func(n int64) bool { return n < 0 }), time.Hour, self, self)
	}
	engine.To(all, "out", filesink.StdJSON[int64]("out"))
	return p
}

func TestADeploymentIsAssumedToHaveWaitingRows(t *testing.T) {
	s := newSite(t)
	if text := verdict(t, unmatched(true), s.file); text != "" {
		t.Fatal(text)
	}
	const loss = "sink out may miss the results of any unmatched rows in the join of in"
	for _, p := range []*engine.Pipeline{unmatched(false), unmatched(false, accept("m"))} {
		if text := verdict(t, p, s.file); !strings.Contains(text, loss) || !strings.Contains(text, "Drop: []string{") {
			t.Errorf("the verdict is %q", text)
		}
	}
	allowed := engine.WithMigration(engine.Migration{Name: "m", AcceptLoss: []string{"out"}})
	if text := verdict(t, unmatched(false, allowed), s.file); text != "" {
		t.Error(text)
	}
}

func TestAnUpdaterWithoutATimerHandlerHasNoTimersToLose(t *testing.T) {
	counting := func(version string, opts ...engine.PipelineOption) *engine.Pipeline {
		p := engine.New("numbers", opts...)
		_, results := engine.UpdateByKey(engine.GroupBy(numbers(p, 3), parity), "last", func(k *engine.Keyed[int64, int64, int64], n int64) error {
			k.Set(n)
			k.Emit(n)
			return nil
		})
		engine.To(results.Version(version), "out", filesink.StdJSON[int64]("out"))
		return p
	}
	s := newSite(t)
	for _, p := range []*engine.Pipeline{counting("1"), counting("2", rebuild("m", "last"))} {
		if text := verdict(t, p, s.file); text != "" {
			t.Error(text)
		}
	}
}
