package schema

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/tridentd/tridentd/internal/columnar"
)

// Protobuf is the format of a message that protoc-gen-go has generated: Protobuf[*shop.Click]. Records are read by that type whatever they were
// written by, as field numbers never change their meaning. A nil message is written as a record without a value.
//
// text is that of its .proto file. Only writing with a registry needs it, which knows schemas by their text; otherwise it may be empty.
func Protobuf[M proto.Message](text string) Format[M] {
	var none M
	switch any(none).(type) {
	case nil, *dynamicpb.Message:
		return Format[M]{err: fmt.Errorf("%s doesn't tell which message it is: name a generated type", reflect.TypeFor[M]())}
	}
	p := protoForm[M]{typ: none.ProtoReflect().Type(), text: text}
	return newFormat[M](p, "protobuf", p.String())
}

type protoForm[M proto.Message] struct {
	typ  protoreflect.MessageType
	text string
}

func (p protoForm[M]) String() string { return columnar.ProtoMessageOf(p.typ.Descriptor()).String() }

func (p protoForm[M]) decode(b []byte, into *M) error {
	*into = p.typ.New().Interface().(M)
	return steady(proto.Unmarshal(b, *into))
}

// steady takes out of an error the space that the library varies from build to build: the cause of a bad record is a result.
func steady(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(strings.ReplaceAll(err.Error(), "\u00a0", " "))
}

func (p protoForm[M]) decodeOf(_ *Registry, _ int, b []byte, into *M) error {
	_, rest, err := SplitIndex(b)
	if err != nil {
		return err
	}
	return p.decode(rest, into)
}

func (protoForm[M]) encode(dst []byte, v M) ([]byte, error) {
	if dst == nil && v.ProtoReflect().IsValid() {
		dst = []byte{} // a message of no bytes isn't null
	}
	b, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, v)
	return b, steady(err)
}

func (p protoForm[M]) subject(r *Registry, name string, register bool) (*Subject, error) {
	if p.text == "" {
		return nil, errors.New("a registry knows a schema by its text: give that of the .proto file to schema.Protobuf")
	}
	const root = "schema.proto"
	file, err := columnar.ParseProtoText(root, map[string]string{root: p.text})
	if err != nil {
		return nil, fmt.Errorf("no schema of Protobuf that stands by itself: %w", err)
	}
	m, err := file.Message(string(p.typ.Descriptor().FullName()))
	if err != nil {
		return nil, err
	}
	if m.String() != p.String() {
		return nil, fmt.Errorf("the .proto file has %s, the Go type is %s: generate it anew", m, p)
	}
	return r.ProtoSubject(name, p.text, m.Index(), register), nil
}
