package rel_test

import (
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/rel/reltest"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/plan"
)

func TestDistinctRows(t *testing.T) {
	// with returns the rows without their other columns.
	with := func(rows reltest.Rows, names ...string) reltest.Rows {
		kept := reltest.Rows{Node: rows.Node}
		for _, name := range names {
			kept.Columns = append(kept.Columns, rows.Column(name))
		}
		return kept
	}
	converted := func(s *shop, to sqlfunc.Type) reltest.Rows {
		return with(s.Set(s.orders, "id", sqlfunc.Input(s.orders.Ref("order"), to).X), "buyer", "id")
	}
	for _, c := range []struct {
		name string
		side func(s *shop) reltest.Rows // it is joined by its first column
		want bool
	}{
		{"a table", func(s *shop) reltest.Rows { return with(s.orders, "buyer", "order") }, true},
		{"without its key", func(s *shop) reltest.Rows { return with(s.orders, "buyer") }, false},
		{"filtered", func(s *shop) reltest.Rows { return s.orders.Above("buyer", s.orders.Ref("order")) }, true},
		{"a key whose range is checked", func(s *shop) reltest.Rows { return converted(s, sqlfunc.Int4) }, true},
		{"a key that is rounded", func(s *shop) reltest.Rows { return converted(s, sqlfunc.Float4) }, false},
		{"an aggregate", func(s *shop) reltest.Rows { return s.Count("n", s.sales, "item", "at") }, true},
		{"a part of its key", func(s *shop) reltest.Rows { return with(s.Count("n", s.sales, "item", "at"), "item", "n") }, false},
		{"a stream", func(s *shop) reltest.Rows { return s.sales }, false},
		{"every version of a row", func(s *shop) reltest.Rows { return s.orders.NewValues() }, false},
		{"rows that expire", func(s *shop) reltest.Rows {
			s.orders.Node.(*rel.Latest).State.TTL = &plan.TTL{After: time.Hour}
			return s.orders
		}, false},
	} {
		s := newShop()
		side := c.side(s)
		j := s.Join("joined", side, side.Columns[0].Name, s.customers, "customer").Node.(*rel.Join)
		if got := j.DistinctRows(0); got != c.want {
			t.Errorf("%s: got %t", c.name, got)
		}
	}
}

func TestDistinctRowsByTheKeyOfTheJoin(t *testing.T) {
	s := newShop()
	j := s.Join("joined", s.orders, "order", s.customers, "customer").Node.(*rel.Join)
	clear(j.Inputs[0].Fields)
	if !j.DistinctRows(0) {
		t.Error("the key of the table is that of the join, and its rows are not distinct")
	}
	j.Key[0].Type = types.Float
	if j.DistinctRows(0) {
		t.Error("the rows are distinct although the join converts their key")
	}
	j.Key[0].Type, j.Inputs = types.Int, append(j.Inputs, j.Inputs[0])
	if j.DistinctRows(0) {
		t.Error("the rows are distinct although each arrives twice")
	}
}
