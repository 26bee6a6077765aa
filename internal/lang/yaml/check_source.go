package yaml

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/plan"
)

// newSource returns the source for a declaration, with its event time.
func (b *binder) newSource(d *sourceDecl) *bind.Source {
	d.decode.ignoresZones = slices.Contains(b.kept.Outdated, plan.OutdatedSource(d.name))
	format := d.decode.format(b.reporter, d.header)
	for _, c := range d.sqlColumns {
		format.DeclareSQL(c)
	}
	s := b.b.Source(d.name, &format)
	b.catalog.Sources[d.name] = &catalog.Source{Format: s.Format}
	b.checkTransactions(d)
	n := d.timeField
	if n == nil {
		return s
	}
	if d.timeExpr != nil {
		b.computeTime(s, *d.timeExpr)
		return s
	}
	switch f, ok := s.Env().Column(n.text); {
	case !ok:
		b.add(n.at, nearest(n.text, s.Scan.Columns.Names()), "source %s has no field %s", d.name, n.text)
	case f.Type.Kind != vec.Time:
		hint := "declare it: types: {" + n.text + ": timestamp}"
		if catalog.IsProperty(n.text) {
			hint = ""
		}
		b.add(n.at, hint, "event time needs a timestamp, %s is %s", n.text, typeText(f.Type))
	default:
		s.Scan.Time = f.ID
	}
	return s
}

// addStatic adds a static table to the plan.
func (b *binder) addStatic(d *staticDecl) *bind.Table {
	t := b.b.Table(d.name, new(d.decode.format(b.reporter, d.header)))
	b.written.Tables = append(b.written.Tables, t.Node)
	b.catalog.Tables[d.name] = &catalog.Table{Format: t.Format}
	if d.key != nil && d.decode.kind != "" && !t.SetKey(d.key.text) {
		b.add(d.key.at, nearest(d.key.text, t.Node.Columns.Names()), "the table has no column %s", d.key.text)
	}
	return t
}

// computeTime makes an expression the event time of a source.
func (b *binder) computeTime(s *bind.Source, x exprDecl) {
	switch bound, errs := x.e.Bind(s.Env().Scope); {
	case len(errs) > 0:
		b.exprError(x.n, errs)
	case bound.Type.Kind != vec.Time:
		b.add(x.n.place(0), "convert it with timestamp(), timestamp_s() or parse_time()",
			"event time needs a timestamp, this is %s", typeText(bound.Type))
	default:
		s.ComputeTime(bound)
	}
}

// checkTransactions checks the settings of a source that concern the database's transactions.
func (b *binder) checkTransactions(s *sourceDecl) {
	if s.decode.changes == nil {
		return
	}
	settings := s.decode.settings
	n := settings.get("transactions")
	if n == nil {
		if n := cmp.Or(settings.get("tables"), settings.get("transaction_timeout")); n != nil && !settings.has("transactions") {
			b.add(n.keyAt, "", "%s needs transactions", n.field.name)
		}
		return
	}
	const hint = "add a source for the topic PREFIX.transaction, and name that"
	switch commits := b.d.source(n.text); {
	case commits == nil:
		b.add(n.at, hint, "there is no source %s", n.text)
	case commits.decode.changes != nil:
		b.add(n.at, hint, "source %s has change events, not the records of the transaction topic", n.text)
	case s.decode.changes.Flattened:
		b.add(n.keyAt, "remove the transform from the connector", "flattened events do not say which transaction they belong to")
	}
}

// ttlInEventTime is the reason that needsSourceTime gives for a TTL.
const ttlInEventTime = "ttl (without ttl_by: batch)"

// needsSourceTime reports that the records of a source lack the event time which something needs. what names that.
func (b *binder) needsSourceTime(what string, at pos, s *bind.Source) {
	if d := b.d.source(s.Scan.Source); d.timeField == nil { // otherwise the field is invalid, which has been reported
		b.add(at, "", "%s needs event time, and source %s (line %d) has no time:", what, d.name, d.at.line)
	}
}
