package gotype

import (
	"reflect"

	"github.com/tridentd/tridentd/internal/base/value"
)

// Omissions lists the fields of a type that an encoding leaves out. It is empty if the encoding refuses the type.
func Omissions(t reflect.Type, e Encoding) []value.Omission {
	if e == Wire {
		return value.WireOmissions(t)
	}
	codec, err := rowCodec(t, e)
	if err != nil {
		return nil
	}
	return codec.Omissions()
}
