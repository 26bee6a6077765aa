package sqlquery

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// AddedKey is the name of the column that an algebra.SinkKey adds after the results of a query.
const AddedKey = "tridentd_key"

// BindWithKey is Bind for a sink that needs a key.
func BindWithKey(exprs *sqlexpr.Binder, catalog []*Relation, sink *Relation, key *algebra.SinkKey) *Query {
	keyed := *sink
	keyed.sinkKey = key
	return Bind(exprs, catalog, &keyed)
}

// withSinkKey applies the sinkKey of a relation, if it has one.
func (b *binder) withSinkKey(r *Relation, result relation) relation {
	if r.sinkKey == nil || b.failed() {
		return result
	}
	switch key := r.sinkKey; key.Kind {
	case algebra.DigestKey:
		result = b.withDigestKey(result, key.Columns)
	case algebra.NumberedKey:
		result = b.withNumberedKey(result)
	case algebra.CheckedKey:
		result = b.withCheckedKey(result, key.Columns)
	}
	return result
}

func (b *binder) withDigestKey(r relation, columns []int) relation {
	values := []*expr{algebra.Int(1)}
	for _, i := range columns {
		values = append(values, r.columns[i].X)
	}
	return b.withDigest(r, values)
}

func (b *binder) withNumberedKey(r relation) relation {
	var values []*expr
	for _, c := range r.columns {
		values = append(values, c.X)
	}
	r, number := b.numberedBy(r, sqlfunc.Digest(values...)) // not all types can be compared
	return b.withDigest(r, append([]*expr{number}, values...))
}

func (b *binder) withCheckedKey(r relation, columns []int) relation {
	var key []sqlfunc.Value
	var names []string
	var nulls []*expr
	for _, i := range columns {
		c := r.columns[i]
		key = append(key, b.Ordered(c.Value, c.at))
		names = append(names, c.name)
		nulls = append(nulls, sqlfunc.IsNull(withNulls(c.Value, true).X)) // even if it cannot be, so that errors show it
	}
	if b.failed() {
		return r
	}
	fail := func(code pgerror.Code, problem string) *expr {
		return sqlfunc.Fail(code, "the key ("+strings.Join(names, ", ")+") "+problem, types.Bool.Type)
	}
	r, number := b.numberedBy(r, key...)
	isRepeated := sqlfunc.Compare(">", number, algebra.Int(1))
	check := sqlfunc.If(isRepeated, fail(pgerror.CardinalityViolation, "is not unique"), sqlfunc.True())
	check = sqlfunc.If(sqlfunc.Or(nulls...), fail(pgerror.NotNullViolation, "is null"), check)
	r.node = algebra.Where(r.node, check)
	return r
}

// numberedBy numbers the rows that agree on some values, from 1.
func (b *binder) numberedBy(r relation, partition ...sqlfunc.Value) (_ relation, number *expr) {
	in, keys := b.keys(r.node, partition)
	var written []algebra.ID
	for _, c := range r.columns {
		written = append(written, c.X.Column)
	}
	into := b.ids.New("copy", types.Int.Type)
	r.node = &algebra.Node{
		Op: algebra.Rank, In: []*algebra.Node{in}, Keys: keys, Ties: b.tiesOf(in, keys, nil, written),
		Into: []algebra.Column{into}, Settings: algebra.Settings{Ranking: algebra.RowNumber},
		Written: construct(algebra.KeyOfSink, "its key", b.at),
	}
	return r, sqlfunc.Column(into.ID, into.Name, sqlfunc.Int8, false).X
}

// withDigest adds the column AddedKey.
func (b *binder) withDigest(r relation, values []*expr) relation {
	if slices.ContainsFunc(r.columns, func(c column) bool { return c.name == AddedKey }) {
		b.Errorf(pgerror.DuplicateColumn, b.at, "rename it with AS or, if it is unique, add the option key = '"+AddedKey+"'",
			"the sink needs to add a key named %s, and its query has such a column", AddedKey)
	}
	r.columns = append(slices.Clip(r.columns), column{Value: sqlfunc.Digest(values...), name: AddedKey, at: b.at})
	return b.computed(r)
}
