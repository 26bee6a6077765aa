package file

import (
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/emitter"
)

// COPY writes a row of nulls as nothing but separators.
func TestRowsOfNullsAreRecords(t *testing.T) {
	dir := t.TempDir()
	put(t, filepath.Join(dir, "f"), "a,b\n,\n1,x\n,\n")
	content := emitter.Content{Columns: []string{"a", "b"}, Nulls: true}
	for blankRows, want := range map[string][]string{"": {",", "1,x", ","}, "skip": {"1,x"}} {
		source := Paths("f").WithFormat(Format{BlankRows: blankRows}).Expect(content).(Source)
		r := mustBegin(t, openSource(t, dir, source, emitter.CSV), nil)
		r.expect(want...)
		r.close()
	}
}
