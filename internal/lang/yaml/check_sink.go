package yaml

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/lang/bind"
)

// addWrite checks what a sink takes from the rows of one path, and adds that to the plan. It does not modify e.
func (b *binder) addWrite(s *sinkDecl, e *bind.Env) {
	b.warnOfDeletes(s, e)
	e = e.Clone()
	e.DefineMembers(s.label(), textsOf(s.fields))
	b.written.Outputs = append(b.written.Outputs, b.write(s, e))
}

// write checks what a sink takes from the rows of one path.
func (b *binder) write(s *sinkDecl, e *bind.Env) *rel.Write {
	w := &rel.Write{Exit: e.Exit(s.label()), Sink: s.name}
	var names []string
	if s.encode.plain() {
		names, w.Plain, w.Text = b.plainField(s, e), true, s.encode.form == "string"
	} else {
		names = b.sinkFields(s, e)
	}
	for _, name := range names {
		column, _ := e.Column(name)
		w.Fields = append(w.Fields, column)
	}
	if s.key != nil {
		w.Key, _ = b.key(*s.key, e)
	}
	if s.remove != nil {
		w.Remove = b.condition(*s.remove, "delete_if", e)
	}
	if b.record(&s.record, w, e); s.deletes != nil {
		if x, errs := s.deletes.BindAs(e.Scope, "filter", types.Bool.Type); len(errs) == 0 { // otherwise delete_if has been reported
			w.Remove, w.Tombstone = x, !s.table
		}
	}
	if s.table && w.Remove != nil {
		for _, k := range s.removalKey() {
			if i := slices.Index(names, k); i >= 0 {
				w.RemoveKey = append(w.RemoveKey, i)
			}
		}
	}
	if s.file != nil && s.file.by != nil {
		w.FolderTime = b.folderTime(s.file.by, e)
	}
	from := "rows on another way"
	if e.Source != nil {
		from = "rows of " + e.Source.Scan.Source
	}
	s.checkFields(b.reporter, s.encodedFields(w.Fields), from)
	return w
}

func codecFields(fields []types.Field) (all []schemacodec.Field) {
	for _, f := range fields {
		all = append(all, schemacodec.Field{Name: f.Name, Type: f.Type.Type})
	}
	return all
}

// sinkFields returns the fields that a sink writes: those that it lists, or else all that are known.
func (b *binder) sinkFields(s *sinkDecl, e *bind.Env) []string {
	var all []string
	switch src := e.Source; {
	case len(s.fields) > 0:
		for i, f := range s.fields {
			if b.listedTwice(s.fields, i) {
				continue
			}
			if _, ok := e.Scope.Lookup(f.text); !ok {
				b.add(f.at, nearestField(f.text, e), "there is no field %s here", f.text)
				continue
			}
			all = append(all, f.text)
		}
	case e.Open() && src != nil && len(src.Format.Types) == 0:
		b.add(s.at, "fields: [a, b]", "sink %s: the fields of the documents of %s are unknown", s.name, src.Scan.Source)
	default:
		all = slices.DeleteFunc(slices.DeleteFunc(e.Scope.Names(), catalog.IsProperty), s.hides)
		if len(all) == 0 {
			b.add(s.at, "fields: [_offset]", "sink %s: the rows have no fields", s.name)
		}
	}
	return all
}

// folderTime returns the column of the timestamp that selects a row's directory.
func (b *binder) folderTime(by *node, e *bind.Env) rel.ColumnID {
	f, ok := e.Column(by.text)
	switch {
	case !ok:
		b.add(by.at, nearestField(by.text, e), "there is no field %s here", by.text)
	case f.Type.Kind != vec.Time:
		b.add(by.at, "declare it under types, or set: {"+by.text+": timestamp("+by.text+")}",
			"partitioning into directories needs a timestamp, %s is %s", by.text, typeText(f.Type))
	}
	return f.ID
}

// record checks the expressions of d, and adds them to w.
func (b *binder) record(d *recordDecl, w *rel.Write, e *bind.Env) {
	typed := func(x *exprDecl, want, hint string, kinds ...vec.Kind) *scalar.Expr {
		if x == nil {
			return nil
		}
		bound, t := b.typed(*x, e)
		if t.Kind != vec.Any && !slices.Contains(kinds, t.Kind) {
			b.add(x.n.place(0), hint, "%s needs %s, this is %s", x.name, want, typeText(t))
		}
		return bound
	}
	w.Topic = typed(d.topic, "a string", "convert it with string()", vec.String, vec.Bytes)
	w.Timestamp = typed(d.timestamp, "a timestamp", "convert it with timestamp()", vec.Time)
	for _, h := range d.headers {
		x, _ := b.typed(h, e)
		w.Headers = append(w.Headers, rel.Header{Name: h.name, Value: x})
	}
	if x := d.tombstone; x != nil {
		w.Remove, w.Tombstone = b.condition(*x, x.name, e), true
	}
}

// plainField returns the one field that a sink with the encoding bytes or string writes as its records' value.
func (b *binder) plainField(s *sinkDecl, e *bind.Env) []string {
	if len(s.fields) == 0 && slices.Contains(e.Scope.Names(), "value") {
		return []string{"value"}
	}
	all := b.sinkFields(s, e)
	if len(all) > 1 {
		b.add(s.encode.at, "fields: ["+all[0]+"]",
			"sink %s: encode: %s writes one field, and there are %d", s.name, s.encode.form, len(all))
	}
	return all
}

// warnOfDeletes warns if a sink receives a stream whose rows can be deleted.
func (b *binder) warnOfDeletes(s *sinkDecl, e *bind.Env) {
	deleting := slices.DeleteFunc(slices.Clone(e.Rows().Producers), func(op rel.Operator) bool {
		a, ok := op.(*rel.Aggregate)
		return ok && !b.b.Retracted(a) && a.State.TTL == nil && !a.Windows.Keyed()
	})
	if len(deleting) > 0 {
		b.warn("%s receives the new rows of %s but not their deletes; to get those, set changes: %s, "+
			"and if the pipeline has run before, then run tridentd migrate --backfill %s.changes.events, "+
			"which does not remove the rows whose deletes the sink has missed",
			s.label(), producerNames(deleting), s.suggestedChanges(), s.name)
	}
}

// producerNames lists, for messages, the streams of some operators.
func producerNames(all []rel.Operator) string {
	var names []string
	for _, x := range all {
		names = append(names, x.Base().Stream)
	}
	return strings.Join(slices.Compact(names), ", ")
}
