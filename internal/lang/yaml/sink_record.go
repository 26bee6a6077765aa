package yaml

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/bind"
)

// recordDecl holds the expressions that compute the parts of a Kafka record other than its key and value.
type recordDecl struct {
	topic, timestamp, tombstone *exprDecl // nil if not set
	headers                     []exprDecl
}

// kafkaRecord reads the settings of a Kafka sink that are expressions over its rows.
func (b *modeler) kafkaRecord(s *sinkDecl, _ *node) {
	optional := func(name string) *exprDecl {
		if n := s.settings.get(name); n != nil {
			return &b.exprs(nil, name, n)[0]
		}
		return nil
	}
	d := &s.record
	d.topic, d.timestamp, d.tombstone = optional("topic_by"), optional("timestamp"), optional("delete_if")
	if headers := s.settings.get("headers"); headers != nil {
		for _, name := range headers.keys {
			if n := headers.get(name); n != nil {
				d.headers = b.exprs(d.headers, name, n)
			}
		}
	}
	if d.tombstone != nil && !s.settings.has("key") {
		b.add(d.tombstone.n.at, "key: id", "sink %s: delete_if needs a key, because a tombstone deletes by key", s.name)
	}
}

// text returns the plan text of the settings that are set.
func (d *recordDecl) text() (parts []string) {
	for _, x := range []*exprDecl{d.topic, d.timestamp, d.tombstone} {
		if x != nil {
			parts = append(parts, x.name+" "+x.e.String())
		}
	}
	for _, h := range d.headers {
		parts = append(parts, "header "+h.name+" = "+h.e.String())
	}
	return parts
}

// record checks the expressions of d, and adds them to w.
func (c *typeChecker) record(d *recordDecl, w *rel.Write, e *bind.Env) {
	typed := func(x *exprDecl, want, hint string, kinds ...vec.Kind) *scalar.Expr {
		if x == nil {
			return nil
		}
		bound, t := c.typed(*x, e)
		if t.Kind != vec.Any && !slices.Contains(kinds, t.Kind) {
			c.add(x.n.place(0), hint, "%s needs %s, this is %s", x.name, want, typeText(t))
		}
		return bound
	}
	w.Topic = typed(d.topic, "a string", "convert it with string()", vec.String, vec.Bytes)
	w.Timestamp = typed(d.timestamp, "a timestamp", "convert it with timestamp()", vec.Time)
	for _, h := range d.headers {
		x, _ := c.typed(h, e)
		w.Headers = append(w.Headers, rel.Header{Name: h.name, Value: x})
	}
	if x := d.tombstone; x != nil {
		w.Remove, w.Tombstone = c.condition(*x, x.name, e), true
	}
}

// plainField returns the one field that a sink with the encoding bytes or string writes as its records' value.
func (c *typeChecker) plainField(s *sinkDecl, e *bind.Env) []string {
	if len(s.fields) == 0 && slices.Contains(e.Scope.Names(), "value") {
		return []string{"value"}
	}
	all := c.sinkFields(s, e)
	if len(all) > 1 {
		c.add(s.encode.at, "fields: ["+all[0]+"]",
			"sink %s: encode: %s writes one field, and there are %d", s.name, s.encode.form, len(all))
	}
	return all
}
