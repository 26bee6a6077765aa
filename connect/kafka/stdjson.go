package kafka

import (
	"fmt"
	"reflect"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/internal/base/jsontag"
)

// StdJSON writes values as encoding/json marshals them. The record's key is text: a string or []byte unchanged, the
// result of MarshalText, or a formatted number or boolean. If key is nil, records have no key. The topic must exist.
func StdJSON[T, K any](c *Cluster, topic string, key func(T) K) Target[T] {
	t := newTarget[T](c, topic, "encoding/json")
	enc, err := codec.EncodeStdJSON[T]()
	if err != nil {
		t.err = batch.NewError(batch.Permanent, batch.CodeConfiguration, "kafka",
			fmt.Errorf("topic %s: value: %w", topic, err), "")
	}
	return encoding(t, key, enc)
}

// Warnings lists the json tags that a target from [JSON] does not follow. The engine logs them at the start.
func (t Target[T]) Warnings() []string {
	if t.form != "json" {
		return nil
	}
	return jsontag.Disagreements(reflect.TypeFor[T]())
}
