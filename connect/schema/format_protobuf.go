package schema

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
)

// Protobuf returns the format of a message that protoc-gen-go has generated, as in Protobuf[*shop.Click]. Records of any
// version of the message are decoded as that type. With a registry, a record of another message is a bad record. A nil
// message is written as a record without a value.
//
// text is the content of the .proto file. Only writing with a registry needs it; otherwise it may be empty.
func Protobuf[M proto.Message](text string) Format[M] {
	var none M
	switch any(none).(type) {
	case nil, *dynamicpb.Message:
		return Format[M]{err: fmt.Errorf("%s does not identify a message: use a generated type", reflect.TypeFor[M]())}
	}
	p := protoForm[M]{typ: none.ProtoReflect().Type(), text: safetext.Decode(text)}
	return Format[M]{form: p, text: "protobuf schema " + describeSchema[M](p.String())}
}

type protoForm[M proto.Message] struct {
	typ  protoreflect.MessageType
	text string
}

func (p protoForm[M]) String() string { return schemacodec.ProtoMessageOf(p.typ.Descriptor()).String() }

func (p protoForm[M]) decode(b []byte, into *M) error {
	*into = p.typ.New().Interface().(M)
	return schemacodec.ProtoError(proto.Unmarshal(b, *into))
}

func (protoForm[M]) indexed() bool { return true }

func (p protoForm[M]) reader([]string) (read[M], error) { return p.decode, nil }

func (p protoForm[M]) readerOf(ctx context.Context, r *Registry, tag []byte) (_ reader[M], lasts bool) {
	lasts, err := lookups{r}.Expect(ctx, tag, schemacodec.ProtoMessageOf(p.typ.Descriptor()))
	return reader[M]{p.decode, err}, lasts
}

func (protoForm[M]) encode(dst []byte, v M) ([]byte, error) {
	if dst == nil && v.ProtoReflect().IsValid() {
		dst = []byte{} // a message of no bytes isn't null
	}
	b, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, v)
	return b, schemacodec.ProtoError(err)
}

func (p protoForm[M]) subject(r *Registry, name string, register bool) (*Subject, error) {
	if p.text == "" {
		return nil, errors.New("a registry identifies a schema by its text: pass the content of the .proto file to schema.Protobuf")
	}
	const root = "schema.proto"
	file, err := schemacodec.ParseProtoText(root, map[string]string{root: p.text})
	if err != nil {
		return nil, fmt.Errorf("not a self-contained Protobuf schema: %w", err)
	}
	m, err := file.Message(string(p.typ.Descriptor().FullName()))
	if err != nil {
		return nil, err
	}
	if m.String() != p.String() {
		return nil, fmt.Errorf("the .proto file has %s, the Go type is %s: generate it again", m, p)
	}
	return r.ProtoSubject(name, p.text, m.Index(), register), nil
}

func (p protoForm[M]) encodeAfterID(dst []byte, v M) ([]byte, error) { return p.encode(dst, v) }
