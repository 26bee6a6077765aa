package decl

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/lang/connectors"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

// This file adds the entries of the tables of package connector to the grammar, and calls their constructors.

// listedFirst fixes the order of connectors in messages and the reference. The others follow by name.
var listedFirst = []string{"kafka", "file", "generate", "postgres", "sqlite"}

// connectorFields returns the grammar of a table's connectors, of which a pipeline file selects one.
func connectorFields[T any](t *connector.Table[T]) []*setting.Field {
	var fields []*setting.Field
	for _, e := range t.Entries() {
		f := &setting.Field{Name: e.Name, Kind: setting.Object, Operator: true, Registered: true, Doc: e.Doc}
		f.Fields = setting.FieldsOf(e.Settings)
		fields = append(fields, f)
	}
	rank := func(f *setting.Field) uint { return uint(slices.Index(listedFirst, f.Name)) } // -1 sorts last
	slices.SortFunc(fields, func(a, b *setting.Field) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Name, b.Name))
	})
	return fields
}

// connecting is a declaration while its connectors are being constructed, which checks their settings.
type connecting struct {
	*diag.Reporter
	d *Declaration
	// mirrored maps each thing that a source's mirror writes to that source.
	mirrored map[string]string
}

// Connect constructs the connectors of everything that is declared, and reports the settings that they reject. It does
// no I/O.
func (d *Declaration) Connect(r *diag.Reporter) {
	c := &connecting{Reporter: r, d: d, mirrored: map[string]string{}}
	for _, s := range d.Sources {
		s.Input = c.connectSource(s)
	}
	for _, s := range d.Statics {
		s.Input = c.connectStatic(s)
	}
	for _, s := range slices.Concat(d.Sinks, d.OmittedSinks) {
		connectSink(c, connector.Sinks, s)
		c.checkEmbeddedCatalog(s)
		c.checkNotRead(s)
	}
	if d.Dead != nil {
		connectSink(c, connector.DeadLetters, d.Dead.Sink)
	}
	c.externalStores()
	d.Keeper = c.keeper(d.Settings.Get("zookeeper"))
	d.Journal = c.journal(d.Settings.Get("ledger"))
}

// connectorUse is one use of a connector in a pipeline file.
type connectorUse struct {
	name     string        // the name of the source, sink or state
	label    string        // the same with its kind, for messages
	at       diag.Pos      // the position of the name
	settings *setting.Node // the value of the connector's key; nil if the parser has rejected it
}

// constructEntry calls the constructor of the connector that u selects. If ok is false, an error has been reported.
func constructEntry[T any](c *connecting, t *connector.Table[T], u connectorUse) (v T, ok bool) {
	for _, e := range t.Entries() {
		if u.settings != nil && e.Name == u.settings.Field.Name {
			return construct(c, u, e.New)
		}
	}
	return v, false
}

// construct calls a constructor with the settings of u. If ok is false, an error has been reported.
func construct[T any](c *connecting, u connectorUse, constructor func(connector.Config) (T, error)) (zero T, ok bool) {
	key := u.settings.Field.Name
	if u.settings.Incomplete() {
		return zero, false
	}
	shared := c.d.connections().ConnectorValue("connections")
	shared.Items = slices.DeleteFunc(shared.Items, func(v connector.Value) bool {
		return c.d.connections().Get(v.Key).Incomplete()
	})
	v, err := constructor(connector.Config{
		Value: u.settings.ConnectorValue(key), Pipeline: c.d.Name, Name: u.name, Connections: shared,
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

func (c *connecting) constructorError(u connectorUse, err error) {
	// Only the result of errors.Join is split: fmt.Errorf with several %w has text of its own.
	if joined, ok := err.(interface{ Unwrap() []error }); ok && err.Error() == fmt.Sprint(errors.Join(joined.Unwrap()...)) {
		for _, err := range joined.Unwrap() {
			c.constructorError(u, err)
		}
	} else if e, ok := errors.AsType[*connectors.NoConnectionError](err); ok {
		if c.d.connections().Get(e.Kind) == nil { // otherwise it is incomplete, which the parser has reported
			c.Advise(u.at, phrase.Of("for example %s", e.Example), "%s %s", u.label, e.Message())
		}
	} else if e, ok := errors.AsType[*connector.Error](err); ok {
		c.Add(cmp.Or(diag.Pos{Line: e.At.Line, Column: e.At.Column}, u.settings.KeyAt), e.Hint, "%v", err)
	} else {
		msg, hint := diag.MessageAndHint(c.Speller.Error(err))
		c.Add(u.settings.KeyAt, hint, "%s", msg)
	}
}
