//go:build !record

package compat

import (
	"strings"
	"testing"
)

func TestASinkKeepsItsKeyUntilItIsRebuilt(t *testing.T) {
	t.Parallel()
	w := unpack(t, "d8447103/fault-sink-keys")
	_, log := w.exits(0, runLine)
	w.expectTexts(log, "sink-keys")
	if got := advisedFlags(log); got != "--rebuild result" {
		t.Errorf("the warning advises %q", got)
	}
	w.verify()

	w.do("migrate PIPELINE --rebuild result")
	w.resume()
	w.expectRows("sqlite result", `{"shop":"north","item":"tea","n":"2"}`)
	if _, log := w.exits(0, runLine); strings.Contains(log, "sink-keys") {
		t.Errorf("the warning remains:\n%s", log)
	}
	w.verify()
}

func TestASinkWritesAColumnThatResemblesAMember(t *testing.T) {
	t.Parallel()
	w := unpack(t, "d8447103/fault-dotted-columns")
	w.resume()
	w.expectRows("files out", `{"a.b":null,"a":null}`, `{"a.b":2,"a":null}`)
	out, errs := w.exits(3, "replay PIPELINE --verify")
	w.expectTexts(out+errs, "dotted-columns")
}
