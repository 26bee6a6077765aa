//go:build realsql

package pgtables_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

const (
	productsTable = "products (id int PRIMARY KEY, amount int, quantity int, due date)"
	ordersStream  = "CREATE TABLE orders (id int, product int) WITH (connector = 'file', paths = 'orders-*.csv', format = 'csv');"
	lookUp        = " FOR SYSTEM_TIME AS OF proctime() "
)

// lookupShop is a pipeline in which a stream looks up products. The database has the stream too, to be the oracle.
type lookupShop struct {
	*e2e.Replicated
	query  string // of the view sold
	orders int
}

func newLookupShop(t *testing.T, view, query string) *lookupShop {
	r := e2e.NewReplicated(t, "CREATE TABLE "+productsTable+`; CREATE TABLE orders (id int, product int);
		INSERT INTO products VALUES (1, 10, 2, '2026-05-01'), (7, 30, 3, '2026-05-02');`+view)
	r.Declare(ordersStream+view+"CREATE MATERIALIZED VIEW sold AS "+query+";", []string{productsTable},
		"stock", "SELECT sum(amount) AS total FROM products")
	return &lookupShop{Replicated: r, query: query}
}

func (s *lookupShop) order(product int) {
	s.orders++
	s.SQL(fmt.Sprintf("INSERT INTO orders VALUES (%d, %d)", s.orders, product))
	s.Put("next", fmt.Sprintf("id,product\n%d,%d\n", s.orders, product))
	if err := os.Rename(filepath.Join(s.Dir, "next"), filepath.Join(s.Dir, fmt.Sprintf("orders-%d.csv", s.orders))); err != nil {
		s.T.Fatal(err)
	}
}

// equalsDatabase reports whether a view has the rows of a query, with a plain join in place of each lookup.
func (s *lookupShop) equalsDatabase(view, query string) bool {
	code, out, _ := s.Command("query", view, "--format", "json")
	return code == 0 && slices.Equal(e2e.SortedRows(s.T, out), s.Answer(strings.ReplaceAll(query, lookUp, " ")))
}

func (s *lookupShop) awaitEqual(view, query string) {
	s.T.Helper()
	s.Until(view+" equals the database", func() bool { return s.equalsDatabase(view, query) })
}

func TestPostgresBadRowThatIsLookedUpStopsNoOtherView(t *testing.T) {
	t.Parallel()
	const zero, nonzero = "quantity = 0", "quantity = 3"
	const unfit, fit = "due = '20266-05-02'", "due = '2026-05-02'"
	for name, c := range map[string]struct {
		view, query, breaks, corrects, cause string
	}{
		"view": {
			"CREATE VIEW prices AS SELECT id, amount / quantity AS price FROM products;",
			"SELECT o.id, price FROM orders o LEFT JOIN prices" + lookUp + "p ON p.id = product",
			zero, nonzero, "division by zero",
		},
		"aggregate": {
			"CREATE VIEW total AS SELECT sum(amount / quantity) AS price FROM products;",
			"SELECT id, price FROM orders JOIN total" + lookUp + "ON true",
			zero, nonzero, "division by zero",
		},
		"table": {
			"", "SELECT o.id, amount / quantity AS price FROM orders o JOIN products" + lookUp + "p ON p.id = product",
			zero, nonzero, "division by zero",
		},
		"unfit value": {
			"", "SELECT o.id, due::text FROM orders o JOIN products" + lookUp + "p ON p.id = product",
			unfit, fit, "20266-05-02",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newLookupShop(t, c.view, c.query)
			set := func(values string) { s.SQL("UPDATE products SET " + values + " WHERE id = 7") }
			stockFollows := func() { // the added product changes no result of a lookup
				s.SQL("INSERT INTO products SELECT max(id) + 1, 1, 2, NULL FROM products")
				s.awaitEqual("stock", s.Views["stock"])
			}
			s.order(1)
			p := s.Holding()
			s.awaitEqual("sold", s.query)

			set(c.breaks)
			stockFollows()
			s.order(7)
			s.AwaitStatus("table orders is paused")
			s.AwaitStatus(c.cause)
			stockFollows()
			if c.view != "" {
				s.RefusesRead(c.cause, "query", "sold")
			}

			p.Signal(syscall.SIGKILL)
			p.Exit(e2e.StopLimit)
			s.order(1)
			p = s.Holding()
			s.AwaitStatus("table orders is paused")
			stockFollows()
			set(c.corrects)
			s.awaitEqual("sold", s.query)
			s.Until("no warning is left", func() bool { return len(p.Status().Warnings) == 0 })
			p.Terminate(0)

			// A bounded run applies all else, and the next one finds the correction.
			set(c.breaks)
			s.CatchesUp()
			s.order(7)
			s.HaltsWith(batch.CodeBadRecord).Says("table orders is paused", c.cause)
			set(c.corrects)
			s.CatchesUp()
			if !s.equalsDatabase("sold", s.query) {
				t.Errorf("sold has %q", s.Rows("sold"))
			}
			if code, out := s.Verify(); code != 0 {
				t.Errorf("replay: exit %d\n%s", code, out)
			}
		})
	}
}

func TestPostgresLookupIgnoresUnfitValuesThatItDoesNotRead(t *testing.T) {
	t.Parallel()
	s := newLookupShop(t, "", "SELECT o.id, amount FROM orders o JOIN products"+lookUp+"p ON p.id = product")
	s.SQL("UPDATE products SET due = '20266-05-02'")
	s.order(7)
	s.CatchesUp()
	s.Holds("sold", "1,30")
}
