package sql_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/lang/pipeline"
	"github.com/tridentd/tridentd/internal/lang/sql"
)

func TestAFilterLeavesTheKeyOfASinkWhole(t *testing.T) {
	const head = `
CREATE TABLE sales (id int PRIMARY KEY, shop text NOT NULL, item text NOT NULL, city text)
  WITH (connector = 'file', paths = 'a', format = 'json');
CREATE TABLE stock (shop text, item text, n int NOT NULL, PRIMARY KEY (shop, item))
  WITH (connector = 'file', paths = 'b', format = 'json');
CREATE TABLE result WITH (connector = 'sqlite', path = 'out.db', table = 't') AS SELECT `
	for _, c := range []struct{ query, key string }{
		{"shop, item, count(*) FROM sales WHERE shop = 'a' GROUP BY 1, 2", "shop item"},
		{"shop, item, count(*) FROM sales GROUP BY 1, 2 HAVING item = 'a'", "shop item"},
		{"shop, item, count(*) FROM sales WHERE shop = item GROUP BY 1, 2", "shop item"},
		{"city, item, count(*) FROM sales WHERE city = 'a' GROUP BY 1, 2", "city item"},
		{"'a' AS kind, item, count(*) FROM sales GROUP BY 1, 2", "kind item"},
		{"shop, item, count(*) FROM sales WHERE shop = 'a' AND city = 'b' GROUP BY city, 1, 2", "shop item"},
		{"count(*), shop FROM sales WHERE shop = 'a' GROUP BY shop", "shop"},
		{"DISTINCT shop, item FROM sales WHERE shop = 'a'", "shop item"},
		{"DISTINCT ON (shop, item) shop, item FROM sales WHERE shop = 'a' ORDER BY 1, 2, id", "shop item"},
		{"* FROM stock WHERE shop = 'a'", "shop item"},
		{"id, k.shop, n FROM sales s JOIN stock k ON k.item = s.item AND k.shop = 'a'", "id shop"},
		{"id, k.shop, n FROM sales s, stock k WHERE k.item = s.item AND k.shop = s.shop", "id"},
		{"shop, id FROM sales WHERE shop = 'a'", "id"},
		{"item, n FROM stock WHERE shop = 'a'", "item"},
	} {
		p, err := sql.Parse("p.sql", []byte(head+c.query), pipeline.Options{Dir: t.TempDir()})
		if err != nil {
			t.Fatalf("%s: %v", c.query, err)
		}
		current, err := p.Compile()
		if err != nil {
			t.Fatal(err)
		}
		if key := strings.Join(current.Definition.SinkForms["result"].Key, " "); key != c.key {
			t.Errorf("%s: the key is %q, want %q", c.query, key, c.key)
		}
	}
}

func TestOnlyASinkWithoutAKeyGetsOne(t *testing.T) {
	const file = `
CREATE TABLE sales (id int PRIMARY KEY, city text, doc json) WITH (connector = 'file', paths = 'a', format = 'json');
CREATE TABLE clicks (url text) WITH (connector = 'file', paths = 'b', format = 'json');
CREATE TABLE result %s WITH (connector = 'sqlite', path = 'out.db', table = 't' %s) %s`
	const byCity = "AS SELECT city, count(*) FROM sales GROUP BY 1"
	const insert = "; INSERT INTO result SELECT city FROM sales"
	for _, c := range []struct{ columns, options, query, key, mistake string }{
		{query: "AS SELECT id, city FROM sales", key: "id"},
		{query: "AS SELECT url FROM clicks"},
		{query: "AS SELECT url FROM clicks", options: ", key = 'url'", key: "url"},
		{query: "AS SELECT url FROM clicks", options: ", key = 'tridentd_key'", key: "tridentd_key"},
		{query: byCity, key: "tridentd_key"},
		{query: byCity, options: ", key = 'city'", key: "city"},
		{query: byCity, options: ", key = 'count'", key: "count"},
		{query: byCity, options: ", changes.op = 'op'"},
		{query: byCity, options: ", key = 'nope'", mistake: "use city"},
		{query: insert, columns: "(name text)", key: "tridentd_key"},
		{query: insert, columns: "(name text PRIMARY KEY)", key: "name"},
		{query: "AS SELECT city AS tridentd_key FROM sales", mistake: "rename it"},
		{query: "AS SELECT doc FROM sales", options: ", key = 'doc'", mistake: "compare"},
	} {
		p, err := sql.Parse("p.sql", fmt.Appendf(nil, file, c.columns, c.options, c.query), pipeline.Options{Dir: t.TempDir()})
		if err != nil || c.mistake != "" {
			if c.mistake == "" || !strings.Contains(fmt.Sprint(err), c.mistake) {
				t.Errorf("%+v: got the error %v", c, err)
			}
			continue
		}
		compiled, err := p.Compile()
		if err != nil {
			t.Fatal(err)
		}
		if key := strings.Join(compiled.Definition.SinkForms["result"].Key, " "); key != c.key {
			t.Errorf("%+v: got the key %q", c, key)
		}
	}
}

func TestATopicCanHaveAKeyThatIsNotProven(t *testing.T) {
	const file = `SET connections.kafka.brokers = 'localhost:9092';
CREATE TABLE sales (id int PRIMARY KEY, city text, n int) WITH (connector = 'file', paths = 'a', format = 'json');
CREATE TABLE result WITH (connector = 'kafka', topic = 't', key = '%s') AS SELECT * FROM sales`
	for key, want := range map[string]string{
		"id": "proven", "city": "checked", "city, n": "checked", "upper(city)": "refused", "tridentd_key": "refused",
	} {
		p, err := sql.Parse("p.sql", fmt.Appendf(nil, file, key), pipeline.Options{Dir: t.TempDir()})
		if err != nil || want == "refused" {
			if want != "refused" || !strings.Contains(fmt.Sprint(err), "not known to identify") {
				t.Errorf("key %s: got the error %v", key, err)
			}
			continue
		}
		compiled, err := p.Compile()
		if err != nil {
			t.Fatal(err)
		}
		if text := strings.Join(compiled.Lines, "\n"); strings.Contains(text, "is not unique") != (want == "checked") {
			t.Errorf("key %s is not %s:\n%s", key, want, text)
		}
	}
}

func TestSinksWithAnAddedKeyCannotShareATable(t *testing.T) {
	const file = `
CREATE TABLE sales (id int PRIMARY KEY, n int) WITH (connector = 'file', paths = 'a', format = 'json');
CREATE TABLE small WITH (connector = 'sqlite', path = 'out.db', table = 't') AS SELECT %s FROM sales WHERE n < 9;
CREATE TABLE big WITH (connector = 'sqlite', %s) AS SELECT %[1]s FROM sales WHERE n >= 9`
	for _, c := range []struct {
		results, options string
		refused          bool
	}{
		{"count(*)", "path = 'out.db', table = 't'", true},
		{"n / 100 AS n", "table = 't', path = 'out.db', key = 'tridentd_key'", true},
		{"count(*)", "path = 'out.db', table = 'other'", false},
		{"count(*)", "path = 'other.db', table = 't'", false},
		{"id", "path = 'out.db', table = 't'", false},
	} {
		_, err := sql.Parse("p.sql", fmt.Appendf(nil, file, c.results, c.options), pipeline.Options{Dir: t.TempDir()})
		if c.refused != (err != nil) || err != nil && !strings.Contains(err.Error(), "small and big write one table") {
			t.Errorf("%+v: got the error %v", c, err)
		}
	}
}
