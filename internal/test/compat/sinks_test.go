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
