package algebra_test

import (
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// shop has the tables orders (id, customer) and customers (id, city), and the stream clicks (customer, at).
type shop struct {
	algebra.Columns
	orders, customers, clicks                      *algebra.Node
	order, buyer, customer, city, visitor, clickAt algebra.Column
}

func newShop() *shop {
	s := new(shop)
	table := func(name, first, second string) (*algebra.Node, algebra.Column, algebra.Column) {
		a, b := s.New(first, types.Int.Type), s.New(second, types.Int.Type)
		n := &algebra.Node{Op: algebra.Table, Name: name, Into: []algebra.Column{a, b}, Exprs: []*scalar.Expr{a.Ref(), b.Ref()}}
		return n, a, b
	}
	s.orders, s.order, s.buyer = table("orders", "id", "customer")
	s.customers, s.customer, s.city = table("customers", "id", "city")
	s.clicks, s.visitor, s.clickAt = table("clicks", "customer", "at")
	s.orders.Keys, s.customers.Keys, s.clicks.Time = ids(s.order), ids(s.customer), s.clickAt.ID
	return s
}

func ids(columns ...algebra.Column) []algebra.ID { return algebra.IDs(columns) }

func equals(a, b algebra.Column) *scalar.Expr { return sqlfunc.Compare("=", a.Ref(), b.Ref()) }

func isOne(c algebra.Column) *scalar.Expr { return sqlfunc.Compare("=", c.Ref(), algebra.Int(1)) }

func (s *shop) join(kind algebra.Kind) *algebra.Node {
	return algebra.NewJoin(kind, s.orders, s.customers, equals(s.buyer, s.customer))
}

func (s *shop) count(in *algebra.Node, keys ...algebra.Column) *algebra.Node {
	return &algebra.Node{
		Op: algebra.Aggregate, In: []*algebra.Node{in}, Keys: ids(keys...),
		Calls: []algebra.Call{{Fn: "count"}}, Into: []algebra.Column{s.New("n", types.Int.Type)},
	}
}

func (s *shop) top(in *algebra.Node, ranking algebra.Ranking, limit int64, keys ...algebra.Column) *algebra.Node {
	return &algebra.Node{
		Op: algebra.Rank, In: []*algebra.Node{in}, Keys: ids(keys...), Into: []algebra.Column{s.New("rank", types.Int.Type)},
		Settings: algebra.Settings{Ranking: ranking, Limit: limit},
	}
}

func TestOutput(t *testing.T) {
	s := newShop()
	counted := s.count(s.orders, s.buyer)
	for name, c := range map[string]struct {
		node *algebra.Node
		want []algebra.ID
	}{
		"a left join has both sides":           {s.join(algebra.Left), ids(s.order, s.buyer, s.customer, s.city)},
		"an anti join has its left side":       {s.join(algebra.Anti), ids(s.order, s.buyer)},
		"an aggregate has its keys and values": {counted, ids(s.buyer, counted.Into[0])},
	} {
		if got := algebra.IDs(c.node.Output()); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// A key that does not hold would make a sink lose rows.
func TestUnique(t *testing.T) {
	s := newShop()
	inOneCity := algebra.Where(s.customers, isOne(s.city))
	for name, c := range map[string]struct {
		node    *algebra.Node
		columns []algebra.ID
		want    bool
	}{
		"a primary key":                       {s.orders, ids(s.order), true},
		"another column":                      {s.orders, ids(s.buyer), false},
		"all columns of a stream":             {s.clicks, ids(s.visitor, s.clickAt), false},
		"a key that equals a constant":        {algebra.Where(s.orders, isOne(s.order)), nil, true},
		"a column that equals the key":        {algebra.Where(s.orders, equals(s.buyer, s.order)), ids(s.buyer), true},
		"a key that may equal a constant":     {algebra.Where(s.orders, sqlfunc.Or(isOne(s.order), isOne(s.buyer))), nil, false},
		"the side with one match":             {s.join(algebra.Left), ids(s.order), true},
		"the side with many matches":          {s.join(algebra.Inner), ids(s.customer), false},
		"both keys of a cross join":           {algebra.NewJoin(algebra.Inner, s.orders, inOneCity), ids(s.order, s.customer), true},
		"one key of a cross join":             {algebra.NewJoin(algebra.Inner, s.orders, inOneCity), ids(s.order), false},
		"both keys of a full join":            {s.join(algebra.Full), ids(s.order, s.customer), false},
		"an equality of an inner join":        {s.count(s.join(algebra.Inner), s.buyer, s.customer), ids(s.customer), true},
		"an equality of a left join":          {s.count(s.join(algebra.Left), s.buyer, s.customer), ids(s.customer), false},
		"the keys of an aggregate":            {s.count(s.clicks, s.visitor), ids(s.visitor), true},
		"the partition of the first row":      {s.top(s.clicks, algebra.RowNumber, 1, s.visitor), ids(s.visitor), true},
		"the partition of two rows":           {s.top(s.clicks, algebra.RowNumber, 2, s.visitor), ids(s.visitor), false},
		"the partition of rows that tie":      {s.top(s.clicks, algebra.WithGaps, 1, s.visitor), ids(s.visitor), false},
		"the key of a subtree that is shared": {s.Share(s.join(algebra.Inner)), ids(s.order), true},
	} {
		if got := c.node.Unique(c.columns...); got != c.want {
			t.Errorf("%s: unique is %t", name, got)
		}
	}
}

func TestAppendOnlyAndEventTime(t *testing.T) {
	s := newShop()
	otherClicks, _ := s.Clone(s.clicks)
	windowed, distinct := s.count(s.clicks), s.count(s.clicks, s.visitor)
	windowed.Windows = algebra.Windows{Size: time.Hour, Slide: time.Hour}
	distinct.Calls, distinct.Into = nil, nil
	for name, c := range map[string]struct {
		node              *algebra.Node
		appendOnly, timed bool
	}{
		"a filtered stream":        {algebra.Where(s.clicks, isOne(s.visitor)), true, true},
		"a table":                  {s.orders, false, false},
		"an inner join of streams": {algebra.NewJoin(algebra.Inner, s.clicks, otherClicks), true, false},
		"a left join of streams":   {algebra.NewJoin(algebra.Left, s.clicks, otherClicks), false, false},
		"a join with a table":      {algebra.NewJoin(algebra.Inner, s.clicks, s.orders), false, false},
		"an aggregate":             {s.count(s.clicks, s.visitor), false, false},
		"an aggregate in windows":  {windowed, true, false},
		"distinct rows":            {distinct, true, false},
		"a top-N":                  {s.top(s.clicks, algebra.RowNumber, 1), false, false},
	} {
		appendOnly, timed := c.node.AppendOnly(), c.node.EventTime() == s.clickAt.ID
		if appendOnly != c.appendOnly || timed != c.timed {
			t.Errorf("%s: append-only is %t, and timed is %t", name, appendOnly, timed)
		}
	}
}

func TestACloneDefinesNewColumnsAndKeepsThoseOfEnclosingQueries(t *testing.T) {
	s := newShop()
	subquery := s.count(algebra.Where(s.orders, equals(s.buyer, s.customer)), s.buyer)
	last := s.Last()
	clone, renamed := s.Clone(subquery)

	if !slices.Equal(clone.Free(), ids(s.customer)) || !clone.Reads(s.customers) || clone.Reads(s.orders) {
		t.Errorf("the clone reads the outer columns %v, want %v", clone.Free(), ids(s.customer))
	}
	got, want := algebra.IDs(clone.Output()), renamed.All(algebra.IDs(subquery.Output()))
	if !slices.Equal(got, want) || slices.Min(got) <= last {
		t.Errorf("the clone has the columns %v, want %v, which are above %d", got, want, last)
	}
	if !subquery.Has(s.buyer.ID) || !slices.Equal(subquery.In[0].Uses(), ids(s.buyer, s.customer)) {
		t.Errorf("the original has changed:\n%s", subquery)
	}
	if free := algebra.NewJoin(algebra.Left, s.customers, clone).Free(); len(free) > 0 {
		t.Errorf("the join with the enclosing query reads the outer columns %v", free)
	}
}

func TestWhereKeepsEachConditionOnceAndInOrder(t *testing.T) {
	s := newShop()
	first, second := isOne(s.buyer), isOne(s.order)
	if n := algebra.Where(s.orders, sqlfunc.True()); n != s.orders {
		t.Errorf("a true condition gives\n%s", n)
	}
	n := algebra.Where(algebra.Where(s.orders, first), sqlfunc.And(second, isOne(s.buyer)))
	if n.In[0] != s.orders || !slices.EqualFunc(n.Exprs, []*scalar.Expr{first, second}, (*scalar.Expr).Equal) {
		t.Errorf("two filters give\n%s", n)
	}
}

func TestShare(t *testing.T) {
	s := newShop()
	subquery := algebra.Where(s.orders, equals(s.buyer, s.customer))
	ref := s.Share(subquery)
	if ref.Size() != 1 || !slices.Equal(ref.Output(), subquery.Output()) || !ref.Reads(s.customers) {
		t.Errorf("the reference has %d nodes, has the columns %v, and reads %v", ref.Size(), ref.Output(), ref.Free())
	}
	if s.Share(subquery) != ref || len(s.Shared()) != 1 {
		t.Fatalf("sharing a subtree twice gives %d subtrees", len(s.Shared()))
	}
	if view := s.Shared()[0]; !slices.Equal(view.In[0].Free(), view.Keys) || view.Reads(s.customers) {
		t.Errorf("the subtree reads %v, and not its parameters %v", view.In[0].Free(), view.Keys)
	}
	if timed := algebra.Where(s.clicks, isOne(s.visitor)); s.Share(timed) != timed {
		t.Error("a reference hides the event time")
	}
}
