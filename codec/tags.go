package codec

import (
	"reflect"

	"github.com/tridentd/tridentd/internal/base/jsontag"
)

// warningsOf returns the warnings of a decoder that has any. The engine logs them when the pipeline starts.
func warningsOf(decoder any) []string {
	if w, ok := decoder.(interface{ Warnings() []string }); ok {
		return w.Warnings()
	}
	return nil
}

// Warnings lists the json tags that the decoder does not follow.
func (d *jsonDecoder[T]) Warnings() []string {
	t := reflect.TypeFor[T]()
	return append(jsontag.Disagreements(t), jsontag.HiddenButRead(t)...)
}

func (n nullable[T]) Warnings() []string { return warningsOf(n.of) }

func (d keyValue[K, V]) Warnings() []string { return append(warningsOf(d.key), warningsOf(d.val)...) }
