package lower

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// allVersions is a history so long that in practice a table keeps every version of its rows.
const allVersions = 200 * 365 * 24 * time.Hour

// KeepsAllVersions reports whether the table of a lookup forgets no version.
func KeepsAllVersions(table *rel.Latest) bool { return table.History == allVersions }

// currentLookups returns the paths of a lookup in current rows. It stores nothing, so each part of a union has its own
// operator. A single one could not forward rows that can be late together with rows that cannot.
func (l *Lowerer) currentLookups(c *class) (all []path) {
	l.rows(c.in[1])
	for i, p := range l.rows(c.in[0]) {
		d := digestOf(l.physical(c), i)
		if _, ok := l.shared[d]; !ok {
			o := l.build(c)
			x := rel.Exchange{Name: stateKinds[algebra.Lookup] + "." + string(d[:nameDigits]), Stream: l.query}
			l.shared[d] = o.finish(o.lookup(x, []path{p}))
		}
		all = append(all, l.shared[d])
	}
	return all
}

// asOfLookup returns a lookup whose rows wait for the watermark of its table.
func (o *building) asOfLookup() rel.Operator {
	l := o.lookup(o.exchange(nil), o.rows(o.c.in[0]))
	l.Key = l.In.Base().Key
	l.KeepsTime = o.c.keepsTime && !o.deriver.IsAsOfSourceTime(l)
	return l
}

// lookup returns the operator for some paths of the first input.
func (o *building) lookup(x rel.Exchange, paths []path) *rel.StateLookup {
	l := &rel.StateLookup{Shuffle: rel.Shuffle{Exchange: x, Outer: [2]bool{o.n.Kind == algebra.Left}}}
	carried, key := o.carried(o.c), o.n.Columns[0]
	switch o.n.Finds {
	case algebra.TableRow, algebra.TableVersion:
		carried, key = o.readTable(l, carried)
	case algebra.ViewRow:
		o.readView(l, carried)
	default:
		o.readVersions(l, carried)
	}
	for _, p := range paths {
		in := &rel.Input{Key: o.ids(&p, key), Fields: make([]rel.ColumnID, len(l.Fields))}
		if l.AsOf() {
			in.Order = o.ids(&p, []label{o.n.Time})
		}
		copy(in.Fields, o.sent(&p, 0, carried))
		in.Exit = rel.Exit{Step: o.after(p), Path: o.b.NewPath()}
		l.Inputs = append(l.Inputs, in)
	}
	return l
}

// readTable makes l read the state of a table. It returns the columns that l carries from its first input, and the
// sought values in the order of the table's key.
func (o *building) readTable(l *rel.StateLookup, needed []label) (carried, key []label) {
	l.In = o.tables[o.c.in[1].node.Name].Node.(*rel.Latest)
	for _, f := range l.In.Base().Key {
		i := slices.IndexFunc(o.n.Columns[1], func(column label) bool { return o.of(column).name == f.Name })
		key = append(key, o.n.Columns[0][i])
	}
	isFound := func(column label) bool { return o.c.defs[column].from[0] == 0 }
	carried = slices.DeleteFunc(slices.Clone(needed), isFound)
	o.carry(&l.Shuffle, carried)
	for _, column := range needed {
		if isFound(column) {
			o.defineFound(l, column)
		}
	}
	return carried, key
}

// defineFound defines a column that comes from a table. The table stores decoded values, so their conversions follow
// the lookup.
func (o *building) defineFound(l *rel.StateLookup, column label) {
	e := o.overStored(l, o.c.defs[column].from[1])
	if e.Op == scalar.Column {
		o.results[column] = o.results[e.Column]
		return
	}
	if l.Outer[0] {
		storedKey := o.overStored(l, o.n.Columns[1][0]).Columns()[0]
		e = sqlfunc.If(sqlfunc.NotNull(o.overStored(l, storedKey)), e, algebra.Null(e.Type.Type))
	}
	o.lazy[column] = &lazyColumn{expr: e, after: map[rel.Node]path{}}
}

// overStored returns a column of a table as an expression over its stored values, and makes l read those.
func (o *building) overStored(l *rel.StateLookup, column label) *scalar.Expr {
	if e := o.c.in[1].defs[column].expr; e != nil {
		return e.Rewrite(func(part *scalar.Expr) *scalar.Expr {
			if part.Op == scalar.Column {
				return o.overStored(l, part.Column)
			}
			return part
		})
	}
	stored := o.of(column)
	if _, isRead := o.results[column]; !isRead {
		l.Fields = append(l.Fields, rel.CarriedField{Column: o.result(column, o.ownField(column)), Side: 1, OnSide: stored.name})
	}
	return algebra.Column{ID: column, Name: stored.name, Type: stored.typ}.Ref()
}

// readView makes l read a copy of the second input. The name of the copy does not depend on the first input, so
// lookups share it, and it keeps its rows when they are edited.
func (o *building) readView(l *rel.StateLookup, carried []label) {
	o.carry(&l.Shuffle, carried)
	var stored []label
	for _, i := range l.Carried(1) {
		stored = append(stored, o.c.defs[carried[i]].from[1])
	}
	d := digestOf(keyedKind, o.physical(o.c.in[1]), o.digests(o.n.Columns[1]), o.digests(stored))
	if _, ok := o.shared[d]; !ok {
		clear(o.names)
		rows := &rel.Latest{Exchange: o.exchangeNamed(keyedKind+"."+string(d[:nameDigits]), o.n.Columns[1])}
		for _, column := range stored {
			rows.Values = append(rows.Values, o.ownField(column))
		}
		o.addTable(rows, stored)
		o.shared[d] = path{node: rows}
	}
	rows := o.shared[d].node.(*rel.Latest)
	for n, i := range l.Carried(1) {
		l.Fields[i].OnSide = rows.Values[n].Name
	}
	l.In = rows
}

// readVersions makes l read a new table of all versions in the second input.
func (o *building) readVersions(l *rel.StateLookup, carried []label) {
	versions := &rel.Latest{Exchange: o.exchangeNamed(o.stateName(versionsKind, o.c), o.n.Columns[1]), History: allVersions}
	o.carry(&l.Shuffle, carried)
	var stored []label
	for _, i := range l.Carried(1) {
		l.Fields[i].OnSide = "#" + l.Fields[i].Name // the names of the key are taken
		versions.Values = append(versions.Values, types.Field{Name: l.Fields[i].OnSide, Type: l.Fields[i].Type})
		stored = append(stored, o.c.defs[carried[i]].from[1])
	}
	o.addTable(versions, stored)
	l.In = versions
}

// addTable adds a table whose Values are some columns of the second input.
func (o *building) addTable(table *rel.Latest, stored []label) {
	for _, f := range slices.Concat(table.Key, table.Values) {
		table.Results = append(table.Results, o.b.NewColumn(f))
	}
	for _, f := range table.Key {
		table.KeyTexts = append(table.KeyTexts, f.Name)
	}
	o.send(&table.Exchange, 1, func(p *path, in *rel.Input) {
		in.Side = 0
		in.Fields = o.ids(p, stored)
		for _, c := range o.ensure(p, o.n.Columns[1]...) {
			in.KeyExprs = append(in.KeyExprs, scalar.NewColumn(scalar.Source{Text: c.Name}, c.ID, c.Type))
		}
	})
	o.Operators = append(o.Operators, table)
}
