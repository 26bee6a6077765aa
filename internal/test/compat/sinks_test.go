//go:build !record

package compat

import "testing"

func TestASinkWhoseKeyWouldChangeIsRefused(t *testing.T) {
	t.Parallel()
	w := unpack(t, "d8447103/fault-sink-keys")
	_, refusal := w.exits(4, runLine)
	w.expectTexts(refusal, "key = 'item'", "--rebuild result", "the recorded batch must commit")
	w.checkRows()
	w.edit(w.Pipeline, "create_table = true", "create_table = true, key = 'item'")
	w.resume()
	w.expectRows("sqlite result", `{"shop":"north","item":"tea","n":"2"}`)

	w.edit(w.Pipeline, ", key = 'item'", "")
	w.do("migrate PIPELINE --rebuild result")
	w.do(runLine)
	w.expectRows("sqlite result", `{"shop":"north","item":"tea","n":"2"}`)
}

func TestASinkWritesAColumnThatResemblesAMember(t *testing.T) {
	t.Parallel()
	w := unpack(t, "d8447103/fault-dotted-columns")
	w.resume()
	w.expectRows("files out", `{"a.b":null,"a":null}`, `{"a.b":2,"a":null}`)
	out, errs := w.exits(3, "replay PIPELINE --verify")
	w.expectTexts(out+errs, "an earlier release")
}
