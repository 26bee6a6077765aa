package align_test

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/logging"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/op/cdc"
)

func TestShardsWithoutNamesGetAWarning(t *testing.T) {
	a, west := topicOf("a", 0), batch.Partition{Source: "a", Topic: "west.public.a"}
	for name, c := range map[string]struct {
		parts     []batch.Partition
		oneServer bool
		want      int
	}{
		"two partitions":           {[]batch.Partition{a, topicOf("a", 1)}, false, 0},
		"two topics":               {[]batch.Partition{a, west}, false, 1},
		"two topics of one server": {[]batch.Partition{a, west}, true, 0},
		"two topics of commits":    {[]batch.Partition{a, topicOf("b", 0), {Source: "commits", Topic: "west"}}, false, 1},
	} {
		w := newWorld(t, debezium.Transactions{OneServer: c.oneServer}, c.parts...)
		warnings := 0
		w.config.Logger = logging.Attach(w.config.Logger, func(logging.Warning) { warnings++ })
		w.restart()
		for _, e := range transaction(1, c.parts[:2]...) {
			w.logs[e.to] = append(w.logs[e.to], e)
		}
		if err := w.group.Reset(func(func(cdc.AppliedCommit, error) bool) {}); err != nil {
			t.Fatal(err)
		}
		if _, err := w.group.Choose(t.Context(), emitter.Limit{Records: 10}, w.now); err != nil || warnings != c.want {
			t.Errorf("%s: %d warnings, error %v; want %d", name, warnings, err, c.want)
		}
	}
}
