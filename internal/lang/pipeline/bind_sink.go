package pipeline

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/hive"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/lang/bind"
	"github.com/tridentd/tridentd/internal/lang/decl"
	"github.com/tridentd/tridentd/internal/lang/setting"
	"github.com/tridentd/tridentd/internal/plan"
)

// AddWrite adds a node to the plan that writes the rows of e to a sink. It does not modify e.
func (b *Binder) AddWrite(s *decl.Sink, e *bind.Env) {
	e = e.Clone()
	e.DefineMembers(s.Label(), setting.TextsOf(s.Fields))
	w := b.write(s, e)
	b.checkDeletes(s, w)
	b.Written.Outputs = append(b.Written.Outputs, w)
}

// write binds a sink's fields and expressions to the rows of e, and returns the node that writes them.
func (b *Binder) write(s *decl.Sink, e *bind.Env) *rel.Write {
	w := &rel.Write{Exit: e.Exit(s.Label()), Sink: s.Name}
	var names []string
	if s.Encode.Plain() {
		names = b.plainField(s, e)
		w.Plain = true
		w.Text = s.Encode.Form == "string"
	} else {
		names = b.sinkFields(s, e)
		b.checkLostFields(s, e, names)
	}
	for _, name := range names {
		column, _ := e.Column(name)
		w.Fields = append(w.Fields, column)
	}
	s.DeriveSchema(b.Reporter, w.Fields)
	if s.EncodeKey != nil {
		w.KeyFields = b.keyFields(s, e)
	} else if s.Key != nil {
		w.Key, _ = b.key(*s.Key, e)
	}
	if s.Remove != nil {
		w.Remove = b.Condition(*s.Remove, "delete_if", e)
	}
	b.record(s, w, e)
	if s.Deletes != nil {
		if x, errs := s.Deletes.BindAs(e.Scope, "filter", types.Bool.Type); len(errs) == 0 { // otherwise delete_if has been reported
			w.Remove, w.Tombstone = x, !s.Table
		}
	}
	if s.Table && w.Remove != nil {
		for _, k := range s.RemovalKey() {
			if i := slices.Index(names, k); i >= 0 {
				w.RemoveKey = append(w.RemoveKey, i)
			}
		}
	}
	if s.File != nil && s.File.By != nil {
		w.FolderTime = b.folderTime(s.File.By, e)
	}
	from := "rows on another way"
	if e.Source != nil {
		from = "rows of " + e.Source.Scan.Source
	}
	s.CheckFields(b.Reporter, s.EncodedFields(w.Fields), from)
	shadowed := s.ShadowedColumns()
	for _, column := range shadowed {
		b.Warn("%s, so a run refuses the sink if it is new; %s", hive.DescribeShadowed(s.Name, column), hive.RemedyShadowed)
	}
	return w
}

// keyFields binds the fields of a key that has a schema.
func (b *Binder) keyFields(s *decl.Sink, e *bind.Env) (all []rel.KeyField) {
	var encoded []schemacodec.Field
	for _, f := range s.EncodeKey.Fields {
		x, errs := f.Parsed.Bind(e.Scope)
		if len(errs) > 0 {
			b.ExprError(f.Node, errs)
			return nil
		}
		x = s.ConvertKey(f, x)
		all = append(all, rel.KeyField{Name: f.Name, Value: x})
		encoded = append(encoded, schemacodec.Field{Name: f.Name, Type: x.Type.Type})
	}
	s.CheckKey(b.Reporter, encoded)
	return all
}

func codecFields(fields []types.Field) (all []schemacodec.Field) {
	for _, f := range fields {
		all = append(all, schemacodec.Field{Name: f.Name, Type: f.Type.Type})
	}
	return all
}

// sinkFields returns the fields that a sink writes: those that it lists, or else all that are known.
func (b *Binder) sinkFields(s *decl.Sink, e *bind.Env) []string {
	var all []string
	switch src := e.Source; {
	case len(s.Fields) > 0:
		for i, f := range s.Fields {
			if b.ListedTwice(s.Fields, i) {
				continue
			}
			if _, ok := e.Scope.Lookup(f.Text); !ok {
				b.Add(f.At, NearestField(f.Text, e), "there is no field %s here", f.Text)
				continue
			}
			all = append(all, f.Text)
		}
	case e.Open() && src != nil && len(src.Format.Types) == 0:
		b.Advise(s.At, phrase.Option("fields", "a", "b").List(),
			"sink %s: the fields of the documents of %s are unknown", s.Name, src.Scan.Source)
	default:
		all = slices.DeleteFunc(slices.DeleteFunc(e.Scope.Names(), catalog.IsProperty), s.Hides)
		if len(all) == 0 {
			b.Advise(s.At, phrase.ByLanguage{YAML: "fields: [_offset]", SQL: "select a column"},
				"sink %s: the rows have no fields", s.Name)
		}
	}
	return all
}

// checkLostFields makes the sources whose records reach a sink on a path check that it writes all their fields.
func (b *Binder) checkLostFields(s *decl.Sink, e *bind.Env, written []string) {
	if !e.Open() {
		return
	}
	isKept := func(k plan.KeptDefault) bool { return k.Sink == s.Name && k.What == plan.KeptFields }
	for name, dropped := range s.DroppedBySource { // order: the sources are independent
		source := b.Catalog.Sources[name]
		if source == nil || e.Source != nil && e.Source.Scan.Source != name {
			continue
		}
		s.ImplicitFields = append(s.ImplicitFields, written...)
		if !slices.ContainsFunc(b.Kept.KeptDefaults, isKept) {
			sink := catalog.SinkWithoutFields{Name: s.Name, Written: written, Dropped: dropped}
			source.Format.SinksWithoutFields = append(source.Format.SinksWithoutFields, sink)
		}
	}
}

// folderTime returns the column of the timestamp that selects a row's directory.
func (b *Binder) folderTime(by *setting.Node, e *bind.Env) rel.ColumnID {
	f, ok := e.Column(by.Text)
	switch {
	case !ok:
		b.Add(by.At, NearestField(by.Text, e), "there is no field %s here", by.Text)
	case f.Type.Kind != vec.Time:
		b.Advise(by.At, phrase.ByLanguage{
			YAML: "declare it under types, or set: {" + by.Text + ": timestamp(" + by.Text + ")}",
			SQL:  "cast it to timestamptz in the query",
		},
			"partitioning into directories needs a timestamp, %s is %s", by.Text, TypeText(f.Type))
	}
	return f.ID
}

// record binds the expressions for a record's topic, timestamp, headers and tombstone condition, and adds them to w.
func (b *Binder) record(s *decl.Sink, w *rel.Write, e *bind.Env) {
	d := &s.Record
	typed := func(x *decl.Expr, want, hint string, kinds ...vec.Kind) *scalar.Expr {
		if x == nil {
			return nil
		}
		bound, t := b.Typed(*x, e)
		if t.Kind != vec.Any && !slices.Contains(kinds, t.Kind) {
			b.Add(x.Node.Place(0), hint, "%s needs %s, this is %s", x.Name, want, TypeText(t))
		}
		return bound
	}
	w.Topic = typed(d.Topic, "a string", "convert it with string()", vec.String, vec.Bytes)
	w.Timestamp = s.RecordTime(typed(d.Timestamp, "a timestamp", "convert it with timestamp()", vec.Time))
	for _, h := range d.Headers {
		x, _ := b.Typed(h, e)
		if s.IsBytea(h) {
			x = sqlfunc.FromOutput(x, sqlfunc.Bytea)
		}
		w.Headers = append(w.Headers, rel.Header{Name: h.Name, Value: x})
	}
	if x := d.Tombstone; x != nil {
		w.Remove, w.Tombstone = b.Condition(*x, x.Name, e), true
	}
}

// plainField returns the one field that a sink with the encoding bytes or string writes as its records' value.
func (b *Binder) plainField(s *decl.Sink, e *bind.Env) []string {
	if len(s.Fields) == 0 && slices.Contains(e.Scope.Names(), "value") {
		return []string{"value"}
	}
	all := b.sinkFields(s, e)
	if len(all) > 1 {
		b.Advise(s.Encode.At, phrase.ByLanguage{YAML: "fields: [" + all[0] + "]", SQL: "select a single column"},
			"sink %s: %s writes one field, and there are %d", s.Name, phrase.Encode(s.Encode.Form), len(all))
	}
	return all
}

// ProducerNames joins the names of the operators' streams for use in a message.
func ProducerNames(all []rel.Operator) string {
	var names []string
	for _, x := range all {
		names = append(names, x.Base().Stream)
	}
	return strings.Join(slices.Compact(names), ", ")
}
