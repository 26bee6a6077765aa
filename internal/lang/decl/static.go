package decl

import (
	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/lang/connectors"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

func staticField() *setting.Field {
	return &setting.Field{
		Name: "static", Kind: setting.Object, Operator: true, Doc: "A `lookup` table, loaded at startup.",
		Fields: []*setting.Field{
			{
				Name: "file", Kind: setting.Object, Operator: true, Required: true, Doc: "The table's files.",
				Fields: setting.FieldsOf(connectors.FileSourceSettings()),
			},
			tableDecode(),
			typesField(),
			{Name: "key", Kind: setting.FieldRef, Required: true, Doc: "The lookup field. Its values must be unique."},
		},
	}
}

// Static is a static table of `states`.
type Static struct {
	Name   string
	At     diag.Pos
	file   *setting.Node
	Decode Decode
	Key    *setting.Node
	Header []string

	// Named lists the columns that the pipeline refers to. The language sets it.
	Named []string
	// Input is set by Declaration.Connect.
	Input Input
}

func (b *reader) static(name string, n, settings *setting.Node) *Static {
	s := &Static{Name: name, At: n.KeyAt, Key: settings.Get("key"), file: settings.Get("file")}
	s.Decode = b.decode(settings, "state "+name)
	if !settings.Has("decode") {
		b.Add(settings.KeyAt, "", "state %s needs %s", name, phrase.Decode("csv", "json"))
	}
	return s
}

// connectStatic constructs the file source of a static table.
func (c *connecting) connectStatic(d *Static) Input {
	if d.file == nil {
		return Input{} // the parser has reported it
	}
	src, _ := construct(c, connectorUse{d.Name, "state " + d.Name, d.At, d.file},
		func(c connector.Config) (file.Source, error) { return connectors.NewFileSource(c.Value) })
	return inputOf(d.Decode.expecting(src))
}
