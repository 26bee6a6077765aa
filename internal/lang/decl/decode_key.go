package decl

import (
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/lang/setting"
)

func decodeKeyField() *setting.Field {
	return &setting.Field{
		Name: "decode_key", Kind: setting.Enum, Enum: []string{"json", "csv", "avro", "protobuf", Serialized},
		Default: "none", Example: "decode_key: json",
		Doc: "The key format: as for `decode`, or `kafka` for Java's serializers. Key fields are `_key.NAME`, " +
			"also in `types`; a key that is a single value is `_key.value`.",
		EnumOr: &setting.Field{Kind: setting.Object, Fields: append(schemaFormats(), csvKeyField(), serializedField())},
	}
}

func tombstonesField() *setting.Field {
	return &setting.Field{
		Name: "tombstones", Kind: setting.Enum, Enum: []string{"skip"}, Default: "a bad record",
		Doc: "`skip` ignores records with a null value and counts them as filtered. They still delete rows of " +
			"`latest` " +
			"tables.",
	}
}

// decodeKeyOf reads the setting decode_key. It returns nil if n is nil.
func decodeKeyOf(n *setting.Node) *Decode {
	if n == nil {
		return nil
	}
	if op, settings := n.Operator(); settings != nil {
		return &Decode{at: n.At, Kind: op, Settings: settings}
	}
	return &Decode{at: n.At, Kind: n.Text}
}

// readKeySchema reads the schema or the cells of a source's keys, if they have any.
func (b *reader) readKeySchema(s *Source, dir string) {
	switch d := s.Decode.key; {
	case d == nil:
	case s.ReadsFiles():
		b.Add(d.at, "remove decode_key", "%s: the records of files have no keys", phrase.Source(s.Name))
	case s.TakesPosts():
		b.Add(d.at, "remove decode_key", "%s: posted records have no keys", phrase.Source(s.Name))
	case d.Kind == "csv":
		b.readCSVKey(&s.Decode)
	case d.Kind == "avro" || d.Kind == "protobuf":
		d.Schema = b.schema(d.Kind, d.Settings, d.at, dir, "the key of source "+s.Name)
	}
}

// splitKeyTypes separates the declared fields of the value from those of the key, which lose their prefix.
func splitKeyTypes(all []types.Field) (ofValue, ofKey []types.Field) {
	for _, f := range all {
		if path, inKey := catalog.KeyPath(f.Name); inKey {
			f.Name = path
			ofKey = append(ofKey, f)
		} else {
			ofValue = append(ofValue, f)
		}
	}
	return ofValue, ofKey
}
