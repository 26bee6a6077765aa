//go:build realsql

package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// ordersWithLists derives the tables of the queries over lists from those that change at random. Lists can be null
// or empty, and can have nulls and repeated elements. Different orders can have equal documents.
const ordersWithLists = `WITH goods AS (SELECT id, s AS name FROM b), orders AS (
	SELECT id, (ARRAY[x, y::int, x, 1])[1:y::int] AS ids, CASE WHEN y IS NOT NULL THEN jsonb_build_object('customer', s, 'rate', x,
		'items', CASE WHEN y = 0 THEN '[]' ELSE jsonb_build_array(
			jsonb_build_object('sku', x, 'qty', y, 'price', n, 'parts', jsonb_build_array(x, y)),
			jsonb_build_object('sku', y, 'qty', 1, 'price', 2.5, 'parts', '[]'::jsonb),
			jsonb_build_object('sku', x, 'qty', 7)) END) END AS doc
	FROM a) `

func TestListsEqualPostgres(t *testing.T) {
	var views []view
	for i, query := range slices.Concat(statelessListQueries, statefulListQueries) {
		views = append(views, view{name: fmt.Sprint("v", i), query: ordersWithLists + spellItems.Replace(query)})
	}
	pg := newOracle(t)
	for _, seed := range chosenSeeds(t, max(*seeds, 2)) {
		compare(t, pg, rand.New(rand.NewPCG(seed, 1)), views, false)
	}
}

func TestAdHocListsEqualPostgres(t *testing.T) {
	answer := adHocCase(t, newOracle(t), rand.New(rand.NewPCG(*first, 2)))
	for _, query := range slices.Concat(statelessListQueries, statefulListQueries) {
		text := ordersWithLists + spellItems.Replace(query)
		got, want := answer(text, text)
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s\n got %s\nwant %s", query, got, want)
		}
	}
}
