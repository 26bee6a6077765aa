package filesink

import (
	"reflect"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/internal/base/jsontag"
	"github.com/tridentd/tridentd/internal/client/ownoutput"
	"github.com/tridentd/tridentd/internal/format/hive"
)

// StdJSON writes each value as a line that encoding/json marshals. dir is as for [JSON].
func StdJSON[T any](dir string) Target[T] {
	enc, err := codec.EncodeStdJSON[T]()
	t := Target[T]{destination: ownoutput.InDir(dir), dir: dir, form: "encoding/json", encode: enc, err: err, format: Format{Form: FormJSON}}
	t.hiveLayout = hive.OutputOf(dir, stdMemberNames(reflect.TypeFor[T]()))
	t.fits = t.format.Fits()
	return t
}

// Warnings lists the json tags that a target from [JSON] does not follow. The engine logs them at the start.
func (t Target[T]) Warnings() []string {
	if t.form != "" || t.format.Form != FormJSON {
		return nil
	}
	return jsontag.Disagreements(reflect.TypeFor[T]())
}
