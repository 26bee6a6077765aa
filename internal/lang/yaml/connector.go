package yaml

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/connector"
)

// This file adds the entries of the tables of package connector to the grammar, and calls their constructors.

// listedFirst fixes the order of connectors in messages and the reference. The others follow by name.
var listedFirst = []string{"kafka", "file", "generate", "postgres", "sqlite"}

// connectorFields returns the grammar of a table's connectors, of which a pipeline file selects one.
func connectorFields[T any](t *connector.Table[T]) []*field {
	var fields []*field
	for _, e := range t.Entries() {
		f := &field{name: e.Name, kind: kindObject, operator: true, registered: true, doc: e.Doc}
		f.fields = settingFields(e.Settings)
		fields = append(fields, f)
	}
	rank := func(f *field) uint { return uint(slices.Index(listedFirst, f.name)) } // -1 sorts last
	slices.SortFunc(fields, func(a, b *field) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.name, b.name)) })
	return fields
}

// checker constructs the connectors of a declaration, which checks their settings.
type checker struct {
	*reporter
	d *declaration
	// mirrored maps each thing that a source's mirror writes to that source.
	mirrored map[string]string
}

// connect constructs the connectors of everything that is declared, and reports the settings that they reject. It does
// no I/O.
func (d *declaration) connect(r *reporter) {
	c := &checker{reporter: r, d: d, mirrored: map[string]string{}}
	for _, s := range d.sources {
		s.input = c.connectSource(s)
	}
	for _, s := range d.statics {
		s.input = c.connectStatic(s)
	}
	for _, s := range d.sinks {
		connectSink(c, connector.Sinks, s)
	}
	if d.dead != nil {
		connectSink(c, connector.DeadLetters, d.dead.sink)
	}
	c.outsideStores()
	d.keeper = c.keeper(d.settings.get("zookeeper"))
	d.journal = c.journal(d.settings.get("ledger"))
}

// connectorUse is one use of a connector in a pipeline file.
type connectorUse struct {
	name     string // of the source, sink or state
	label    string // the same with its kind, for messages
	at       pos    // of the name
	settings *node  // the value of the connector's key; nil if the parser has rejected it
}

// constructEntry calls the constructor of the connector that u selects. If ok is false, an error has been reported.
func constructEntry[T any](c *checker, t *connector.Table[T], u connectorUse) (v T, ok bool) {
	for _, e := range t.Entries() {
		if u.settings != nil && e.Name == u.settings.field.name {
			return construct(c, u, e.New)
		}
	}
	return v, false
}

// construct calls a constructor with the settings of u. If ok is false, an error has been reported.
func construct[T any](c *checker, u connectorUse, constructor func(connector.Config) (T, error)) (zero T, ok bool) {
	key := u.settings.field.name
	if u.settings.incomplete() {
		return zero, false
	}
	shared := c.d.connections().settingValue("connections")
	shared.Items = slices.DeleteFunc(shared.Items, func(v connector.Value) bool {
		return c.d.connections().get(v.Key).incomplete()
	})
	v, err := constructor(connector.Config{
		Value: u.settings.settingValue(key), Pipeline: c.d.name, Name: u.name, Connections: shared,
	})
	if err == nil && any(v) == nil {
		err = errors.New("the constructor of " + key + " returned neither a connector nor an error")
	}
	if err != nil {
		c.constructorError(u, err)
		return zero, false
	}
	return v, true
}

func (c *checker) constructorError(u connectorUse, err error) {
	// Only the result of errors.Join is split: fmt.Errorf with several %w has text of its own.
	if joined, ok := err.(interface{ Unwrap() []error }); ok && err.Error() == fmt.Sprint(errors.Join(joined.Unwrap()...)) {
		for _, err := range joined.Unwrap() {
			c.constructorError(u, err)
		}
	} else if e, ok := errors.AsType[*noConnection](err); ok {
		if c.d.connections().get(e.kind) == nil { // otherwise it is incomplete, which the parser has reported
			c.add(u.at, "for example "+e.setting+": "+e.example, "%s %v", u.label, e)
		}
	} else if e, ok := errors.AsType[*connector.Error](err); ok {
		c.add(cmp.Or(pos{e.At.Line, e.At.Column}, u.settings.keyAt), e.Hint, "%v", err)
	} else {
		msg, hint := saying(err)
		c.add(u.settings.keyAt, hint, "%s", msg)
	}
}
