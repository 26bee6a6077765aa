package yaml

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
	"github.com/tridentd/tridentd/internal/lang/bind"
)

// write checks what a sink takes from the rows of one path.
func (c *typeChecker) write(s *sinkDecl, e *bind.Env) *rel.Write {
	w := &rel.Write{Exit: e.Exit(s.label()), Sink: s.name}
	var names []string
	if s.encode.plain() {
		names, w.Plain, w.Text = c.plainField(s, e), true, s.encode.form == "string"
	} else {
		names = c.sinkFields(s, e)
	}
	for _, name := range names {
		column, _ := e.Column(name)
		w.Fields = append(w.Fields, column)
	}
	if s.key != nil {
		w.Key, _ = c.key(*s.key, e)
	}
	if s.remove != nil {
		w.Remove = c.condition(*s.remove, "delete_if", e)
	}
	if c.record(&s.record, w, e); s.deletes != nil {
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
		w.FolderTime = c.folderTime(s.file.by, e)
	}
	from := "rows on another way"
	if e.Source != nil {
		from = "rows of " + e.Source.Scan.Source
	}
	s.checkFields(c.reporter, s.encodedFields(w.Fields), from)
	return w
}

func codecFields(fields []types.Field) (all []schemacodec.Field) {
	for _, f := range fields {
		all = append(all, schemacodec.Field{Name: f.Name, Type: f.Type.Type})
	}
	return all
}

// sinkFields returns the fields that a sink writes: those that it lists, or else all that are known.
func (c *typeChecker) sinkFields(s *sinkDecl, e *bind.Env) []string {
	var all []string
	switch src := e.Source; {
	case len(s.fields) > 0:
		for i, f := range s.fields {
			if c.listedTwice(s.fields, i) {
				continue
			}
			if _, ok := e.Scope.Lookup(f.text); !ok {
				c.add(f.at, nearestField(f.text, e), "there is no field %s here", f.text)
				continue
			}
			all = append(all, f.text)
		}
	case e.Open() && src != nil && len(src.Format.Types) == 0:
		c.add(s.at, "fields: [a, b]", "sink %s: the fields of the documents of %s are unknown", s.name, src.Scan.Source)
	default:
		all = slices.DeleteFunc(slices.DeleteFunc(e.Scope.Names(), catalog.IsProperty), s.hides)
		if len(all) == 0 {
			c.add(s.at, "fields: [_offset]", "sink %s: the rows have no fields", s.name)
		}
	}
	return all
}

// folderTime returns the column of the timestamp that selects a row's directory.
func (c *typeChecker) folderTime(by *node, e *bind.Env) rel.ColumnID {
	f, ok := e.Column(by.text)
	switch {
	case !ok:
		c.add(by.at, nearestField(by.text, e), "there is no field %s here", by.text)
	case f.Type.Kind != vec.Time:
		c.add(by.at, "declare it under types, or set: {"+by.text+": timestamp("+by.text+")}",
			"partitioning into directories needs a timestamp, %s is %s", by.text, typeText(f.Type))
	}
	return f.ID
}
