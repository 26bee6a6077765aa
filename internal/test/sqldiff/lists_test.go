//go:build realsql

package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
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
	t.Parallel()
	views := []view{{name: "items", query: ordersWithLists + spellItems.Replace(itemsView)}}
	for i, query := range slices.Concat(statelessListQueries, statefulListQueries, itemsViewQueries) {
		views = append(views, view{name: fmt.Sprint("v", i), query: ordersWithLists + spellItems.Replace(query)})
	}
	pg := newOracle(t)
	n := uint64(1)
	if testenv.Full() {
		n = 4
	}
	for _, seed := range chosenSeeds(t, max(*seeds, n)) {
		compare(t, pg, rand.New(rand.NewPCG(seed, 1)), views, false)
	}
}

func TestAdHocListsEqualPostgres(t *testing.T) {
	t.Parallel()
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

// ordersWithBadLists has documents whose items are not an array, and items whose sku is not a number.
const ordersWithBadLists = `WITH goods AS (SELECT id, aid AS owner, x FROM b), orders AS (
	SELECT id, jsonb_build_object('items', CASE WHEN x = 4 THEN '0' ELSE jsonb_build_array(
		jsonb_build_object('sku', y), jsonb_build_object('sku', CASE WHEN x = 3 THEN '?' ELSE id::text END)) END) AS doc
	FROM a) `

// A bad list fails a view only while its row has a partner. In PostgreSQL that depends on the plan, so OFFSET 0 makes
// it join the tables first.
func TestBadListsFailOnlyWithPartner(t *testing.T) {
	var views, oracles []view
	for _, condition := range []string{"g.x = 1 AND g.id < 4", "owner = o.id", "owner = o.id + 1 AND g.x < o.id"} {
		oracle := "SELECT id, x FROM (SELECT o.id, doc, g.id AS k, x FROM orders o, goods g WHERE " + condition +
			" OFFSET 0) pairs, ITEMS e WHERE k = SKU"
		for _, from := range []string{
			"goods g, ITEMS e WHERE g.id = SKU AND %s",
			"ITEMS e JOIN goods g ON g.id = SKU WHERE %s",
			"ITEMS WITH ORDINALITY w (e, n) JOIN goods g ON g.id = SKU WHERE n > 0 AND %s",
			"LATERAL (SELECT x FROM goods g JOIN ITEMS e ON g.id = SKU WHERE %s LIMIT 100) l",
		} {
			name := fmt.Sprint("v", len(views))
			query := "SELECT o.id, x FROM orders o, " + fmt.Sprintf(from, condition)
			views = append(views, view{name: name, query: ordersWithBadLists + spellItems.Replace(query)})
			oracles = append(oracles, view{name: name, query: ordersWithBadLists + spellItems.Replace(oracle)})
		}
	}
	compareBadLists(t, views, oracles)
}

// The same holds for a subquery that filters the join or supplies a key. The oracles test it for the pairs of a join.
func TestBadListsInSubqueriesFailOnlyWithPartner(t *testing.T) {
	const (
		has    = "EXISTS (SELECT FROM ITEMS e WHERE e -> 'sku' = '1')"
		least  = "(SELECT min(SKU) FROM ITEMS e)"
		joined = "SELECT o.id, x FROM orders o JOIN goods g ON owner = o.id "
	)
	var views, oracles []view
	add := func(query, oracle string) {
		name := fmt.Sprint("v", len(views))
		views = append(views, view{name: name, query: ordersWithBadLists + spellItems.Replace(query)})
		oracles = append(oracles, view{name: name, query: ordersWithBadLists + spellItems.Replace(oracle)})
	}
	for _, c := range [][2]string{
		{joined + "WHERE true", has},
		{joined + "WHERE x < o.id", "NOT " + has},
		{joined + "WHERE true", "coalesce(x, 0) = " + least},
		{joined + "WHERE true", "to_timestamp(" + least + ") < now()"},
		{joined + "JOIN (SELECT id AS k FROM goods) h ON k = x WHERE true", least + " > 0"},
		{"SELECT o.id, x FROM orders o LEFT JOIN goods g ON owner = o.id WHERE coalesce(x, 0) > 0", has},
		{"SELECT o.id, 0 AS x FROM orders o WHERE id IN (SELECT owner FROM goods)", least + " > 0"},
	} {
		pairs := strings.Replace(c[0], "o.id,", "doc, o.id,", 1)
		add(c[0]+" AND "+c[1], "SELECT id, x FROM ("+pairs+" OFFSET 0) pairs WHERE "+c[1])
	}
	for _, query := range []string{
		"SELECT id FROM goods WHERE EXISTS (SELECT %s)",
		"SELECT id FROM goods WHERE NOT EXISTS (SELECT %s)",
		"SELECT id, (SELECT count(*) %s) AS n FROM goods",
	} {
		add(fmt.Sprintf(query, "FROM orders o WHERE o.id = owner AND "+has),
			fmt.Sprintf(query, "FROM (SELECT doc FROM orders o WHERE o.id = owner OFFSET 0) o WHERE "+has))
		const matches = "FROM orders o JOIN (SELECT id AS k FROM a) h ON k = o.id WHERE o.id = owner"
		add(fmt.Sprintf(query, matches+" AND "+has), fmt.Sprintf(query, "FROM (SELECT doc "+matches+" OFFSET 0) o WHERE "+has))
	}
	for _, direction := range []string{"ASC", "DESC"} {
		const earlier = "FROM orders o WHERE o.id % 3 = x AND o.id < owner"
		nearest := "SELECT g.id, n.id AS k FROM goods g LEFT JOIN LATERAL (SELECT id %s ORDER BY id " + direction + " LIMIT 1) n ON true"
		add(fmt.Sprintf(nearest, earlier+" AND "+has), fmt.Sprintf(nearest, "FROM (SELECT * "+earlier+" OFFSET 0) o WHERE "+has))
	}
	compareBadLists(t, views, oracles)
}

// compareBadLists requires that views over ordersWithBadLists fail and recover as their oracles do.
func compareBadLists(t *testing.T, views, oracles []view) {
	pg := newOracle(t)
	seen := newRecoveries()
	// With both kinds of mistakes at once, either error would be right.
	for i, disabled := range []string{"x = 3", "x = 4"} {
		only := func(all []view) (changed []view) {
			for _, v := range all {
				changed = append(changed, view{name: v.name, query: strings.Replace(v.query, disabled, "false", 1)})
			}
			return changed
		}
		r := rand.New(rand.NewPCG(*first+uint64(i), 5))
		h := newHistory(r, 14)
		text := failingFile("", only(views))
		o := run(t, r, text, h)
		clear(seen.failed)
		for step, content := range h.content[:14] {
			compareFailures(t, pg, o.snapshots[step], only(oracles), content, seen)
		}
		if testenv.Full() {
			crash(t, text, h)
			onCluster(t, text, h)
		}
	}
	if len(seen.recovered) != len(views) {
		t.Errorf("only these views have failed and recovered: %v", seen.recovered)
	}
}

func TestAdHocBadListsWithoutPartner(t *testing.T) {
	const query = "SELECT count(*) FROM a, jsonb_array_elements(CASE WHEN a.id > 2 THEN '0' ELSE '[1,2,3,4]'::jsonb END) e " +
		"JOIN (SELECT * FROM b WHERE aid + 0 <= 2) b ON b.id = e::int WHERE aid = a.id"
	answer := adHocCase(t, newOracle(t), rand.New(rand.NewPCG(*first, 2)))
	if got, want := answer(query, query+" AND a.id <= 2"); !slices.Equal(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
}
