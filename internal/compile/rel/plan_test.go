package rel_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/rel/reltest"
	"github.com/tridentd/tridentd/internal/plan"
)

// The files in testdata write their plans in YAML, so the tests of internal/lang/yaml run them.

// shop is a plan with the stream sales and the tables customers and orders.
type shop struct {
	reltest.Builder
	sales, customers, orders reltest.Rows
}

func newShop() *shop {
	s := new(shop)
	s.customers = s.Latest("customers", s.Scan("customer_changes", "customer", "city"), "customer", "city")
	s.orders = s.Latest("orders", s.Scan("order_changes", "order", "buyer"), "order", "buyer")
	s.sales = s.Scan("sales", "item", "at")
	return s
}

// joined returns the orders with the matches in a column of the customers. outer is rel.Shuffle.Outer.
func (s *shop) joined(column string, outer [2]bool) reltest.Rows {
	rows := s.Join("joined", s.orders, "buyer", s.customers, column)
	rows.Node.(*rel.Join).Outer = outer
	return rows
}

// describe lists the properties of rows that later nodes depend on.
func describe(rows reltest.Rows) string {
	p := new(rel.Deriver).Of(rows.Node)
	var parts []string
	for _, op := range p.Producers {
		parts = append(parts, "updated by "+op.Base().Name)
	}
	if p.Unique {
		var key []string
		for _, id := range p.Key {
			key = append(key, rows.Columns[slices.Index(rel.IDs(rows.Columns), id)].Name)
		}
		parts = append(parts, "key ("+strings.Join(key, " ")+")")
	}
	if p.Timed {
		parts = append(parts, "timed")
	}
	if !p.Deterministic {
		parts = append(parts, "not deterministic")
	}
	return strings.Join(parts, ", ")
}

func TestProperties(t *testing.T) {
	s := newShop()
	random := s.sales.Above("item", reltest.Random())
	for name, c := range map[string]struct {
		rows reltest.Rows
		want string
	}{
		"a stream":                  {s.sales, "timed"},
		"a random filter":           {random, "timed, not deterministic"},
		"an aggregate after it":     {s.Count("counts", random, "item"), "updated by counts, key (item)"},
		"an aggregate without keys": {s.Count("total", s.sales), "updated by total, key ()"},
		"a step after a table":      {s.Set(s.orders, "copy", s.orders.Ref("buyer")), "updated by orders, key (order)"},
		"the new values of a table": {s.orders.NewValues(), ""},
		"a join on a key":           {s.joined("customer", [2]bool{}), "updated by joined, key (order)"},
		"a left join on a key":      {s.joined("customer", [2]bool{true, false}), "updated by joined, key (order)"},
		"a right join on a key":     {s.joined("customer", [2]bool{false, true}), "updated by joined"},
		"a join on another column":  {s.joined("city", [2]bool{}), "updated by joined, key (order customer)"},
		"a join of streams":         {s.Join("pairs", s.sales, "item", s.orders.NewValues(), "order"), ""},
	} {
		if got := describe(c.rows); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// Without a copy, the steps before an operator run again on the old rows, and must then give what they gave before.
func TestNeedsCopy(t *testing.T) {
	s := newShop()
	expiring := s.Count("expiring", s.orders)
	expiring.Node.(*rel.Aggregate).State.TTL = &plan.TTL{After: time.Hour}
	for name, c := range map[string]struct {
		counted reltest.Rows
		want    string
	}{
		"a pure step":             {s.Count("a", s.orders.Above("order", s.orders.Ref("buyer"))), ""},
		"a random step":           {s.Count("b", s.orders.Above("order", reltest.Random())), "a step before it depends on more than the row"},
		"the same after a stream": {s.Count("c", s.sales.Above("item", reltest.Random())), ""},
		"a TTL":                   {expiring, "its rows expire"},
	} {
		if got := new(rel.Deriver).NeedsCopy(c.counted.Node.(rel.Operator)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// forked returns a plan in which two paths share a filter.
func forked() *rel.Plan {
	s := newShop()
	rows := s.joined("customer", [2]bool{})
	rows = rows.Above("order", rows.Ref("city"))
	s.Write("pairs", rows, "order", "city")
	s.Write("counts", s.Count("counts", rows, "city"), "n")
	return &s.Plan
}

func TestNodesListsEachNodeOnceAfterItsInputs(t *testing.T) {
	nodes := forked().Nodes()
	if want := 10; len(nodes) != want {
		t.Errorf("there are %d nodes, want %d", len(nodes), want)
	}
	defined := map[rel.ColumnID]bool{0: true}
	for _, n := range nodes {
		for _, c := range n.Defines() {
			defined[c.ID] = true
		}
		for _, id := range n.Uses().All() {
			if !defined[id] {
				t.Errorf("a %T comes before the node that defines its column %d", n, id)
			}
		}
	}
}

func TestRewriteLeavesTheOriginalUnchanged(t *testing.T) {
	p := forked()
	before := p.String()
	rewritten := p.Rewrite(func(n rel.Node) rel.Node {
		if f, ok := n.(*rel.Filter); ok {
			return f.From
		}
		if op, ok := n.(rel.Operator); ok {
			op.Base().Inputs[0].Key = nil
		}
		return n
	})
	if after := p.String(); after != before {
		t.Errorf("the plan was\n%s\nand is\n%s", before, after)
	}
	join, counts := rewritten.Operators[2], rewritten.Operators[3].Base()
	if counts.Inputs[0].From != join || rewritten.Outputs[0].End().From != join || counts.Inputs[0].Key != nil {
		t.Errorf("both paths should now begin at the join:\n%s", rewritten)
	}
}

func TestAStoredPlanKeepsItsSharedNodes(t *testing.T) {
	p := forked()
	text, err := p.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	read, err := rel.Unmarshal(text, nil)
	if err != nil {
		t.Fatal(err)
	}
	if read.String() != p.String() || len(read.Nodes()) != len(p.Nodes()) {
		t.Errorf("stored:\n%s\nread:\n%s", p, read)
	}
}
