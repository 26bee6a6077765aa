package daemon_test

import (
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

const hiddenWindowsOnCluster = `pipeline: words
connections: {kafka: {brokers: BROKERS}}
cluster: {slots: 4}
sources:
  in:
    kafka: {topics: [t]}
    decode: json
    types: {word: string, user: int, at: timestamp}
    time: {field: at, lateness: 0s}
streams:
  recent:
    from: in
    steps:
      - window: {sliding: 10m, every: 1m, hide_open: true}
      - group_by: [word]
      - aggregate: {n: count(), users: count_distinct(user)}
  totals: {from: recent, steps: [{group_by: [word]}, {aggregate: {windows: count(), n: sum(n), users: sum(users)}}]}
`

// Each run begins on an empty disk, so the open windows also pass through the journals of the slots.
func TestAClusterClosesHiddenSlidingWindows(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	produce := func(word string, user, minute int) {
		b.Produce("t", fmt.Sprintf(`{"word": %q, "user": %d, "at": "2026-01-06T10:%02d:00Z"}`, word, user, minute))
	}
	produce("a", 1, 0)
	produce("b", 1, 1)
	produce("a", 2, 3)
	j := e2e.NewJob(t, b, hiddenWindowsOnCluster)
	j.Run(0)
	j.Holds("totals", "a,3,3,3", "b,2,2,2")

	produce("a", 1, 4)
	j = j.Elsewhere()
	j.Run(0, "--drain")
	j.Holds("totals", "a,14,30,24", "b,10,10,10")
}
