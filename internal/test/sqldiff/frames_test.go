//go:build realsql

package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// slidingFrame generates an aggregate over frames of up to 13 rows. Those of generator.window have about three.
func (g *generator) slidingFrame() string {
	call := oneOf(g, "min(z)", "max(z)", "min(s || z)", "max(z * n)", "sum(z)", "count(x)", "bool_and(z > 5)")
	partition := oneOf(g, "", "PARTITION BY i % 2", "PARTITION BY s", "PARTITION BY id")
	order := oneOf(g, "id, i", "i DESC, id", "z, id, i")
	return fmt.Sprintf("SELECT id, i, %s OVER (%s ORDER BY %s ROWS BETWEEN %d PRECEDING AND %d FOLLOWING) AS r FROM %s",
		call, partition, order, 1+g.IntN(10), oneOf(g, 0, 0, 2), manyRows)
}

func TestSlidingFrames(t *testing.T) {
	t.Parallel()
	pg := newOracle(t)
	for _, seed := range chosenSeeds(t, max(*seeds, 1)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
			var views []view
			for i := range 3 {
				views = append(views, view{name: fmt.Sprint("v", i), query: g.slidingFrame()})
			}
			compare(t, pg, g.Rand, views, false)
		})
	}
}
