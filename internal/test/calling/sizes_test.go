package calling

import (
	"testing"

	"github.com/tridentd/tridentd/engine"
)

// Batches grow while their records have no keys. They must not stay that large when the keys begin.
func TestABatchWithFarTooManyKeysIsPlannedAgain(t *testing.T) {
	const keyless, keys = 3000, 200
	for _, name := range []string{"alone", "cluster"} {
		t.Run(name, func(t *testing.T) {
			opts := append(deployments[name](t), engine.WithBatching(engine.Batching{MaxPending: 1}))
			p := engine.New("test", opts...)
			late := numbers(p, keyless+keys).Filter(func(n int64) bool { return n >= keyless })
			s := new(service)
			scores := engine.Call(late, "risk", itself, s.ask, score,
				engine.RequestSize(2), engine.ConcurrentRequests(2))
			keep(engine.Each(scores, func(b *engine.Batch, _ scored, emit func(scored)) {
				emit(scored{int64(b.Txid()), 1})
			}), "sizes")
			sizes := run(t, p, in(t.TempDir()), "sizes")
			var sum int64
			for _, size := range sizes {
				sum += size
			}
			expect(t, "results", sum, keys)
			expect(t, "answers", len(s.keys), keys)
			if len(sizes) < 2 {
				t.Errorf("one batch has asked for all keys, although only 4 can be in flight: %v", sizes)
			}
		})
	}
}
