package yaml

import (
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/catalog"
)

func decodeKeyField() *field {
	return &field{
		name: "decode_key", kind: kindEnum, enum: []string{"json", "avro", "protobuf"}, def: "none",
		example: "decode_key: json",
		doc: "The key format, as for `decode`. Key fields are `_key.NAME`, also in `types`; a key that is " +
			"a single value is `_key.value`.",
		enumOr: &field{kind: kindObject, fields: schemaFormats()},
	}
}

func tombstonesField() *field {
	return &field{
		name: "tombstones", kind: kindEnum, enum: []string{"skip"}, def: "a bad record",
		doc: "`skip` ignores records with a null value and counts them as filtered. They still delete rows of `latest` " +
			"tables.",
	}
}

// decodeKeyOf reads the setting decode_key. It returns nil if n is nil.
func decodeKeyOf(n *node) *decodeDecl {
	if n == nil {
		return nil
	}
	if op, settings := n.operator(); settings != nil {
		return &decodeDecl{at: n.at, kind: op, settings: settings}
	}
	return &decodeDecl{at: n.at, kind: n.text}
}

// readKeySchema reads the schema of a source's keys, if they have one.
func (b *declReader) readKeySchema(s *sourceDecl, dir string) {
	switch d := s.decode.key; {
	case d == nil:
	case s.connector == "file":
		b.add(d.at, "remove decode_key", "source %s: the records of files have no keys", s.name)
	case d.kind == "avro" || d.kind == "protobuf":
		d.schema = b.schema(d.kind, d.settings, d.at, dir, "the key of source "+s.name)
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
