package pipeline

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/plan"
)

// NewSource returns the source for a declaration, with its event time.
func (b *Binder) NewSource(d *decl.Source) *bind.Source {
	d.Decode.InSQL = d.SQLColumns != nil
	format := d.Decode.Format(b.Reporter, d.Header)
	for _, c := range d.SQLColumns {
		format.DeclareSQL(c)
	}
	s := b.Builder.Source(d.Name, &format)
	b.Catalog.Sources[d.Name] = &catalog.Source{Format: s.Format}
	b.checkTransactions(d)
	s.Scan.FailsViews = b.failsViews(d)
	n := d.TimeField
	if n == nil {
		return s
	}
	if d.TimeExpr == nil {
		b.Catalog.Sources[d.Name].TimeField = n.Text
	}
	if d.TimeDigest != "" {
		return s
	}
	if d.TimeExpr != nil {
		b.computeTime(s, *d.TimeExpr)
		return s
	}
	switch f, ok := s.Env().Column(n.Text); {
	case !ok:
		b.Add(n.At, diag.Nearest(n.Text, s.Scan.Columns.Names()),
			"%s has no field %s", phrase.Source(d.Name), n.Text)
	case f.Type.Kind != vec.Time:
		hint := phrase.ByLanguage{
			YAML: "declare it: types: {" + n.Text + ": timestamp}",
			SQL:  "declare it as timestamptz",
		}.Spell(b.Speller)
		if catalog.IsProperty(n.Text) {
			hint = ""
		}
		b.Add(n.At, hint, "event time needs a timestamp, %s is %s", n.Text, TypeText(f.Type))
	default:
		s.Scan.Time = f.ID
	}
	return s
}

// failsViews returns the rel.Scan.FailsViews of a source. The rows of later stages can come from several sources, so
// the strictest policy counts: stop, then fail_view, then the others.
func (b *Binder) failsViews(d *decl.Source) bool {
	if d.OnBad == plan.Stop {
		return d.FailsViews
	}
	return slices.ContainsFunc(b.Decl.Sources, func(s *decl.Source) bool { return s.FailsViews })
}

// AddStatic adds a static table to the plan.
func (b *Binder) AddStatic(d *decl.Static) *bind.Table {
	t := b.Builder.Table(d.Name, new(d.Decode.Format(b.Reporter, d.Header)))
	b.Written.Tables = append(b.Written.Tables, t.Node)
	b.Catalog.Tables[d.Name] = &catalog.Table{Format: t.Format}
	if d.Key != nil && d.Decode.Kind != "" && !t.SetKey(d.Key.Text) {
		b.Add(d.Key.At, diag.Nearest(d.Key.Text, t.Node.Columns.Names()), "the table has no column %s", d.Key.Text)
	}
	return t
}

// computeTime makes an expression the event time of a source.
func (b *Binder) computeTime(s *bind.Source, x decl.Expr) {
	switch bound, errs := x.Parsed.Bind(s.Env().Scope); {
	case len(errs) > 0:
		b.ExprError(x.Node, errs)
	case bound.Type.Kind != vec.Time:
		b.Add(x.Node.Place(0), "convert it with timestamp(), timestamp_s() or parse_time()",
			"event time needs a timestamp, this is %s", TypeText(bound.Type))
	default:
		s.ComputeTime(bound)
	}
}

// checkTransactions checks the settings of a source that concern the database's transactions.
func (b *Binder) checkTransactions(s *decl.Source) {
	if s.Decode.Changes == nil {
		return
	}
	settings := s.Decode.Settings
	n := settings.Get("transactions")
	if n == nil {
		if n := cmp.Or(settings.Get("tables"), settings.Get("transaction_timeout")); n != nil && !settings.Has("transactions") {
			b.Add(n.KeyAt, "", "%s needs transactions", n.Field.Name)
		}
		return
	}
	const hint = "add a source for the topic PREFIX.transaction, and name that"
	switch commits := b.Decl.Source(n.Text); {
	case commits == nil:
		b.Add(n.At, hint, "there is no source %s", n.Text)
	case commits.Decode.Changes != nil:
		b.Add(n.At, hint, "%s has change events, not the records of the transaction topic", phrase.Source(n.Text))
	case s.Decode.Changes.Flattened:
		b.Add(n.KeyAt, "remove the transform from the connector",
			"flattened events do not say which transaction they belong to")
	}
}

// TTLInEventTime describes a TTL in event time, for the argument what of NeedsSourceTime.
var TTLInEventTime = phrase.Of("ttl (without %s)", phrase.Option("ttl_by", "batch"))

// NeedsSourceTime reports the error that a feature needs event time and the source s has none. what names the feature.
func (b *Binder) NeedsSourceTime(what string, at diag.Pos, s *bind.Source) {
	if d := b.Decl.Source(s.Scan.Source); d.TimeField == nil { // otherwise the field is invalid, which has been reported
		b.Add(at, "", "%s needs event time, and %s (line %d) has no %s",
			what, phrase.Source(d.Name), d.At.Line, phrase.ByLanguage{YAML: "time:", SQL: "event_time"})
	}
}
