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

// TraitsOf returns the traits of a type in an encoding. It has none if the encoding refuses the type.
func TraitsOf(t reflect.Type, e Encoding) value.Traits {
	if e == Wire {
		if codec, err := value.AnyWireOf(t); err == nil {
			return codec.Traits()
		}
	} else if codec, err := rowCodec(t, e); err == nil {
		return codec.Traits()
	}
	return 0
}
