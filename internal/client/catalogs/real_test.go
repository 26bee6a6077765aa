//go:build realiceberg

package catalogs

import (
	"testing"

	"github.com/apache/iceberg-go/table"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/icebergtest"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestJavaCatalog(t *testing.T) {
	url := testenv.Iceberg(t)
	checkCatalog(t, open(t, Config{Catalog: url}), table.Identifier{testenv.Unique("n"), "inner", "orders"})

	_, err := open(t, Config{Catalog: url + "/wrong"}).LoadTable(t.Context(), orders)
	wantError(t, err, batch.Permanent, batch.CodeConfiguration, "check catalog")
}

func TestPyicebergSharesTheEmbeddedCatalog(t *testing.T) {
	dir := t.TempDir()
	c := open(t, Config{Catalog: dir})
	must(c.CreateTable(t.Context(), orders, schema))
	icebergtest.Python(t, dir, `
import pyarrow
rows = pyarrow.table({"id": [1, 2]})
catalog.load_table("shop.orders").append(rows)
catalog.create_table("shop.theirs", rows.schema).append(rows)`)

	for _, name := range []string{"orders", "theirs"} {
		if err := setProperty(t.Context(), c, table.Identifier{"shop", name}, "ours"); err != nil {
			t.Fatal(err)
		}
		if got := icebergtest.Python(t, dir, `print(catalog.load_table("shop.`+name+`").properties["ours"])`); got != "set" {
			t.Errorf("the property of %s is %q", name, got)
		}
		if rows := icebergtest.Rows(t, dir, "shop."+name, "id > 1"); len(rows) != 1 || rows[0] != `{"id":2}` {
			t.Errorf("the rows of %s are %q", name, rows)
		}
	}
}
