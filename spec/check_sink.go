package spec

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/dataflow"
	"github.com/tridentd/tridentd/internal/compile/expr"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
)

// write checks what the sink with the given index in the model takes from the rows of one path.
func (c *typeChecker) write(index int, s *sinkDecl, e *dataflow.Env) *dataflow.Write {
	w := &dataflow.Write{Sink: c.m.sinkIndex(index), NewValidator: s.newValidator}
	if s.encode.plain() {
		w.Names, w.Plain, w.Text = c.plainField(s, e), true, s.encode.form == "string"
	} else {
		w.Names = c.sinkFields(s, e)
	}
	e.Stage.UseTime() // as the timestamp of the sink's records
	var fields []schemacodec.Field
	for _, name := range w.Names {
		f, _ := e.Use(name)
		w.Columns, fields = append(w.Columns, f.Index), append(fields, schemacodec.Field{Name: name, Type: f.Type.Type})
	}
	if s.encode.schema != nil {
		w.NewWriter = func(columns []*vec.Column) dataflow.RowWriter { return s.encode.writer(fields, columns) }
	}
	var exprs []*expr.Expr
	if s.key != nil {
		c.key(*s.key, e)
		w.Key, exprs = s.key.e, append(exprs, s.key.e)
	}
	if s.remove != nil {
		c.condition(*s.remove, "delete_if", e)
		w.Remove, exprs = s.remove.e, append(exprs, s.remove.e)
	}
	exprs = append(exprs, c.record(&s.record, w, e)...)
	if s.deletes != nil {
		if _, errs := e.Check(s.deletes); len(errs) == 0 { // otherwise delete_if has been reported
			w.Remove, w.Tombstone, exprs = s.deletes, !s.table, append(exprs, s.deletes)
		}
	}
	if s.table && w.Remove != nil {
		for _, k := range s.removalKey() {
			if i := slices.Index(w.Names, k); i >= 0 {
				w.RemoveKey = append(w.RemoveKey, i)
			}
		}
	}
	if by, folder := s.folders(); by != nil {
		w.Folder, w.FolderTime = folder, c.folderTime(by, e)
	}
	from := "rows on another way"
	if src := e.Stage.Source; src != nil {
		from = "rows of " + src.Name
	}
	s.checkFields(c.reporter, fields, from)
	w.Site = e.Site(s.label(), exprs...)
	return w
}

// sinkFields returns the fields that a sink writes: those that it lists, or else all that are known.
func (c *typeChecker) sinkFields(s *sinkDecl, e *dataflow.Env) []string {
	var all []string
	switch src := e.Stage.Source; {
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
		c.add(s.at, "fields: [a, b]", "sink %s: the fields of the documents of %s are unknown", s.name, src.Name)
	default:
		all = slices.DeleteFunc(slices.DeleteFunc(e.Scope.Names(), dataflow.IsProperty), s.hides)
		if len(all) == 0 {
			c.add(s.at, "fields: [_offset]", "sink %s: the rows have no fields", s.name)
		}
	}
	return all
}

// folderTime returns the column of the timestamp that selects a row's directory.
func (c *typeChecker) folderTime(by *node, e *dataflow.Env) int {
	f, ok := e.Use(by.text)
	switch {
	case !ok:
		c.add(by.at, nearestField(by.text, e), "there is no field %s here", by.text)
	case f.Type.Kind != vec.Time:
		c.add(by.at, "declare it under types, or set: {"+by.text+": timestamp("+by.text+")}",
			"partitioning into directories needs a timestamp, %s is %s", by.text, typeText(f.Type))
	}
	return f.Index
}
