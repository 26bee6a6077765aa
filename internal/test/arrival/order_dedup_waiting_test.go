package arrival

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
)

// The watermark that releases the second event from an OVER window is more than a TTL beyond the first.
func TestDedupDropsARepeatThatHasWaitedForTheWatermark(t *testing.T) {
	at := func(n int64, seconds time.Duration) event { return event{N: n, At: start.Add(seconds * time.Second)} }
	live := []scripted.Step{
		sentTo(0, at(1, 0)), sentTo(0, at(2, 30)), sentTo(0, at(3, 300)), {}, {Watermark: scripted.Clock},
	}
	atOnce := []scripted.Step{together(live...), {Watermark: scripted.Clock}}
	inYAML := strings.Replace(dedupInYAML, "[{dedup:", "[{over: {per: [account], set: {x: count()}}}, {dedup:", 1)
	for name, pl := range map[string]*plan.Plan{
		"YAML": parse(t, "order.yaml", inYAML),
		"Go": compile(func(s events) {
			engine.To(engine.Dedup(throughOver(s, "counts"), "firsts", account, engine.TTL(time.Minute)), "sink", target{})
		}),
	} {
		passed := func(steps []scripted.Step) (numbers []string) {
			for _, record := range run(t, pl, steps)["sink/"] {
				numbers = append(numbers, strings.Trim(record, `{"n:}`))
			}
			return numbers
		}
		for _, steps := range [][]scripted.Step{live, atOnce} {
			if got, want := passed(steps), []string{"1", "3"}; !slices.Equal(got, want) {
				t.Errorf("%s, in %d batches: got %v, want %v", name, len(steps), got, want)
			}
		}
	}
}
