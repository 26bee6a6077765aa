//go:build realsql

package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// slidingFrame generates an aggregate that keeps the values of its frame, which has up to 25 rows. The frames of
// generator.window have about three.
func (g *generator) slidingFrame() string {
	call := oneOf(g, "min(z)", "max(z)", "min(s || z)", "max(z * n)", "min(100 * i + id)")
	partition := oneOf(g, "", "PARTITION BY i % 2", "PARTITION BY s", "PARTITION BY id")
	order := oneOf(g, "id, i", "i DESC, id", "z, id, i")
	return fmt.Sprintf("SELECT id, i, %s OVER (%s ORDER BY %s ROWS %d PRECEDING) AS r FROM %s",
		call, partition, order, 1+g.IntN(24), manyRows)
}

func TestSlidingFrames(t *testing.T) {
	t.Parallel()
	pg := newOracle(t)
	for _, seed := range chosenSeeds(t, max(*seeds, 1)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
			var views []view
			for i := range 5 {
				views = append(views, view{name: fmt.Sprint("v", i), query: g.slidingFrame()})
			}
			compare(t, pg, g.Rand, views, false)
		})
	}
}
