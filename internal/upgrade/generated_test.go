package upgrade_test

import "testing"

// The stores have read the column, as earlier releases did.
func TestAGeneratedColumnIsFoundOnlyIfItIsUsed(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, key, total string
		isUsed           bool
	}{
		{name: "declared", total: "sum(n)"},
		{name: "read", total: "sum(twice)", isUsed: true},
		{name: "stored", key: "PRIMARY KEY", total: "sum(n)", isUsed: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			text := func(options string) string {
				return `CREATE TABLE t (id int ` + c.key + `, n int, twice int GENERATED ALWAYS AS (2 * n) STORED)
					WITH (connector = 'file', paths = 'f', format = 'json'` + options + `);
					CREATE MATERIALIZED VIEW v AS SELECT ` + c.total + ` FROM t`
			}
			p := newProject(t, "p.sql", text(", compute_generated = false"))
			p.put("f", `{"id":1,"n":2}`)
			p.run(nil)
			p.text = text("")
			want := findings{}
			if c.isUsed {
				want["generated-columns"] = []string{"t"}
			}
			p.expect(always(10), want)
		})
	}
}
