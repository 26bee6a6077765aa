//go:build realsql

package sqldiff

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/spec"
)

// These plans try a value several times. The record can reach its memory limit between two of those, which must neither
// make the value null nor repeat or drop the row.
func TestTriedValuesNearTheMemoryLimitAreRightOrFail(t *testing.T) {
	const file = `
CREATE TABLE orders (id int %[1]s, doc jsonb) WITH (connector = 'file', paths = 'o', format = 'json');
CREATE TABLE goods (id int %[1]s) WITH (connector = 'file', paths = 'g', format = 'json');
CREATE MATERIALIZED VIEW v AS %[2]s`
	const costlyList = "((doc -> 'items' || to_jsonb(repeat(doc ->> 'customer', o.id))) - 1)"
	one := func(letter, bytes string) string { // it builds that many bytes
		return fmt.Sprintf("length(repeat('%s', %s)) / (%[2]s)", letter, bytes)
	}
	a, b := one("a", "o.id"), one("b", "o.id")
	const join = "SELECT count(*) AS n FROM orders o JOIN goods g ON "
	for _, c := range []struct {
		name       string
		mebibytes  int // the first size to try
		key, query string
	}{
		{"early value", 4, "PRIMARY KEY", "SELECT sum(jsonb_array_length" + costlyList + ") AS n " +
			"FROM orders o CROSS JOIN ITEMS e JOIN goods g ON g.id = e::int"},
		{"guarded list", 4, "", "SELECT count(*) AS n " +
			"FROM orders o, jsonb_array_elements" + costlyList + " e JOIN goods g ON g.id = e::int"},
		{"alternative after a filter", 24, "", join + "g.id = " + a + " OR g.id = -o.id WHERE 1 = " + b},
		{"alternative with two costly sides", 24, "", "SELECT count(*) AS n FROM goods g JOIN orders o ON " +
			one("g", "g.id * 10000000") + " = " + a + " OR g.id = -o.id"},
		{"range after a filter", 24, "", join + "g.id BETWEEN " + a + " AND " + b + " WHERE 1 = " + one("c", "o.id")},
		{"range for several rows of a record", 12, "", "SELECT count(*) - 2 AS n FROM orders o " +
			"CROSS JOIN generate_series(o.id, o.id + 2) i JOIN goods g ON g.id <= " + one("a", "i")},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, err := spec.Parse("p.sql", fmt.Appendf(nil, file, c.key, spellItems.Replace(c.query)), spec.Options{})
			if err != nil {
				t.Fatal(err)
			}
			pl, err := p.Plan()
			if err != nil {
				t.Fatal(err)
			}
			if !givesOneOrFails(t, pl, 1) {
				t.Error("a small order fails")
			}
			for size := c.mebibytes << 20; givesOneOrFails(t, pl, size); {
				size += size / 4
			}
		})
	}
}

// givesOneOrFails checks the view after one order with one item. It returns false if that exceeds the memory limit.
func givesOneOrFails(t *testing.T, pl *plan.Plan, id int) bool {
	t.Helper()
	order := row{"id": id, "doc": row{"customer": "c", "items": []int{1}}}
	script, err := scripted.NewScript(pl, "lists", nil, []scripted.Step{{Records: map[batch.Partition][]batch.Record{
		{Source: "orders", Topic: "orders"}: {{Value: marshal(order)}},
		{Source: "goods", Topic: "goods"}:   {{Value: marshal(row{"id": 1})}},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	db, err := scripted.OpenMemory(t.Context(), pl)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := script.Input().Run(t.Context(), script.Plan(pl), db, scripted.Circumstances{Procs: 1, Pending: 1}); err != nil {
		if !strings.Contains(err.Error(), scalar.ErrTooLarge.Error()) {
			t.Fatal(err)
		}
		return false
	}
	snap, err := db.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()
	columns, got := stored(t, snap, "v")
	if want := map[string]int{canonical(t, columns, marshal(row{"n": 1})): 1}; !maps.Equal(got, want) {
		t.Fatalf("order %d gives %v, want %v", id, got, want)
	}
	return true
}
