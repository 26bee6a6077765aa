package value

import (
	"errors"
	"reflect"
)

// This file lets the codecs store generated Protobuf messages without importing the Protobuf library, on which packages
// such as agg and codec must not depend. Package protostore has the implementation.

// IsProtoMessage reports whether t is a struct that protoc-gen-go has generated. A struct that embeds one has the same
// methods, but lacks the first field.
func IsProtoMessage(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && t.NumField() > 0 && t.Field(0).Type.Name() == "MessageState" &&
		reflect.PointerTo(t).Implements(reflect.TypeFor[interface{ ProtoMessage() }]())
}

var errNotLinked = errors.New("storing a Protobuf message needs package engine: import it")

// Package protostore sets these when it is initialized. Both take a pointer to a message.
var (
	// MarshalProto returns the canonical bytes of a message. They are never nil.
	MarshalProto = func(any) ([]byte, error) { return nil, errNotLinked }
	// UnmarshalProto is the inverse of MarshalProto. It keeps no reference to the bytes.
	UnmarshalProto = func([]byte, any) error { return errNotLinked }
)
