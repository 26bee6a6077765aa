//go:build realsql

package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// A comma binds less tightly than JOIN, so the planner regroups these joins.
func TestJoinsOfElementsAfterAComma(t *testing.T) {
	t.Parallel()
	var views []view
	for i, rest := range []string{
		"u (n) JOIN b ON b.id = u.n",
		"u (n) JOIN b ON b.x = u.n WHERE b.s <> a.s AND b.id > a.id",
		"u (n) LEFT JOIN b ON b.id = u.n WHERE b.x IS DISTINCT FROM a.x",
		"u (n) JOIN b ON b.id = u.n LEFT JOIN c ON c.p = b.x",
		"u (n) JOIN e ON e.k = u.n JOIN b ON b.id = e.x",
		"u (n) RIGHT JOIN b ON b.id = u.n",
		"WITH ORDINALITY u (n, place) JOIN b ON b.id = u.n AND b.x <> place",
	} {
		query := "SELECT a.id, u.n, b.s FROM a, unnest(ARRAY[a.x, a.y, a.x, NULL]) " + rest
		views = append(views, view{name: fmt.Sprint("v", i), query: query})
	}
	pg := newOracle(t)
	for _, seed := range chosenSeeds(t, max(*seeds, 3)) {
		compare(t, pg, rand.New(rand.NewPCG(seed, 1)), views, false)
	}
}
