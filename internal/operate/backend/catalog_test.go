package backend

import (
	"encoding/json"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/spec"
)

// Each option and setting has the word "private" in its value.
const catalogFile = `SET connections.kafka.brokers = 'private.invalid:9092';
CREATE TABLE orders (id bigint PRIMARY KEY, amount numeric(12,2))
  WITH (connector = 'file', paths = 'private.jsonl', format = 'json');
CREATE VIEW large AS SELECT * FROM orders WHERE amount > 10;
CREATE MATERIALIZED VIEW revenue AS SELECT sum(amount) AS total FROM large;
CREATE TABLE copy WITH (connector = 'file', dir = 'private-copy', changes.op = 'op') AS SELECT * FROM revenue;
CREATE TABLE ids (id bigint) WITH (connector = 'file', dir = 'private-ids', changes.op = 'op');
INSERT INTO ids SELECT id FROM large;
`

func TestCatalogHasDeclarationsAndNoOptions(t *testing.T) {
	t.Parallel()
	w, dir := &world{T: t, reg: prometheus.NewPedanticRegistry()}, t.TempDir()
	w.check(os.WriteFile(filepath.Join(dir, "private.jsonl"), nil, 0o600))
	file, err := spec.Parse("shop.sql", []byte(catalogFile), spec.Options{Dir: dir})
	w.check(err)
	pl, err := file.Plan()
	w.check(err)
	w.start(engine.Wrap(pl))

	_, body := w.call("GET catalog")
	if strings.Contains(string(body), "private") {
		t.Errorf("the catalog has an option: %s", body)
	}
	c := get[server.Catalog](w, "catalog")
	var got []string
	for _, r := range c.Relations {
		got = append(got, strings.Join([]string{r.Kind, r.Name, r.Connector, strings.Join(r.Reads, ","), r.Query}, "|"))
	}
	w.equal("the relations", got, []string{
		"table|orders|file||",
		"view|large||orders|SELECT * FROM orders WHERE amount > 10",
		"materialized view|revenue||large|SELECT sum(amount) AS total FROM large",
		"sink|copy|file|revenue|SELECT * FROM revenue",
		"sink|ids|file|large|INSERT INTO ids SELECT id FROM large",
	})
	w.equal("the columns", c.Relations[0].Columns, []server.RelationColumn{
		{Name: "id", Type: "bigint", PrimaryKey: true}, {Name: "amount", Type: "numeric(12,2)"},
	})
	for _, n := range get[server.Graph](w, "graph").Nodes {
		isServing := func(x server.RelationOperator) bool { return n.ID == "operator:"+x.Name && len(x.Serves) > 0 }
		if n.Kind == "operator" && !slices.ContainsFunc(c.Operators, isServing) {
			t.Errorf("%s serves no relation", n.ID)
		}
	}

	for path, first := range map[string]string{"events": "status", "events?catalog=true": "catalog"} {
		for name := range w.events(path) {
			w.equal("the first event of "+path, name, first)
			break
		}
	}
}

func TestMistakesOfAQueryHavePositions(t *testing.T) {
	t.Parallel()
	w, _ := startPrices(t)
	for query, want := range map[string]string{
		"SELECT 'é', nix,\n  nil FROM prices": `[{"line":1,"column":13,"message":"there is no column nix"},` +
			`{"line":2,"column":3,"message":"there is no column nil"}]`,
		"SELECT 1 +\n+ FROM prices": `[{"line":2,"column":3,"message":"syntax error at \"FROM\""}]`,
		"SELECT $1":                 "",
	} {
		_, body := w.call("GET sql/rows?q=" + url.QueryEscape(query))
		var answer struct{ Error, Positions json.RawMessage }
		w.check(json.Unmarshal(body, &answer))
		w.equal(query+" fails", answer.Error != nil, true)
		w.equal(query, string(answer.Positions), want)
	}
}
