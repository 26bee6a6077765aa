package yaml

import (
	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/emitter/file"
)

func staticField() *field {
	return &field{name: "static", kind: kindObject, operator: true, doc: "A `lookup` table, loaded at startup.", fields: []*field{
		{name: "file", kind: kindObject, operator: true, required: true, doc: "The table's files.", fields: settingFields(fileSourceSettings())},
		tableDecode(),
		typesField(),
		{name: "key", kind: kindRef, required: true, doc: "The lookup field. Its values must be unique."},
	}}
}

// staticDecl is a static table of `states`.
type staticDecl struct {
	name   string
	at     pos
	file   *node
	decode decodeDecl
	key    *node
	header []string

	// named lists the columns that the pipeline refers to. The language sets it.
	named []string
	// input is set by declaration.connect.
	input sourceInput
}

func (b *declReader) static(name string, n, settings *node) *staticDecl {
	s := &staticDecl{name: name, at: n.keyAt, key: settings.get("key"), file: settings.get("file")}
	s.decode = b.decode(settings, "state "+name)
	if !settings.has("decode") {
		b.add(settings.keyAt, "", "state %s needs decode: csv or json", name)
	}
	return s
}

// connectStatic constructs the file source of a static table.
func (c *checker) connectStatic(d *staticDecl) sourceInput {
	if d.file == nil {
		return sourceInput{} // the parser has reported it
	}
	src, _ := construct(c, connectorUse{d.name, "state " + d.name, d.at, d.file},
		func(c connector.Config) (file.Source, error) { return newFileSource(c.Value) })
	return inputOf(d.decode.expecting(src))
}
