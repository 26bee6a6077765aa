package file

import (
	"path/filepath"
	"strings"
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

func TestARowThatMayBeNullsStopsTheRun(t *testing.T) {
	source := Paths("*").Expect(emitter.Content{Columns: []string{"a", "b"}, NullRows: true}).(Source)
	for text, stops := range map[string]bool{
		"a,b\n1,x\n,\n":            true,
		"a,b\n1,x\n,":              true,
		"a\tb\n1\tx\n\t\n":         true,
		"a,b\r\n1,x\r\n,\r\n":      true,
		"\ufeffa;b\n1;x\n;\n":      true,
		"a,b\n \n,,\n\n , \n1,x\n": false,
		",\na,b\n1,x\n":            false,
	} {
		dir := t.TempDir()
		put(t, filepath.Join(dir, "f"), text)
		em := openSource(t, dir, source, emitter.CSV)
		n, err := recordsOf(t, em, filepath.Join(dir, "f"))
		if n != 1 || stops != strings.Contains(err.Error(), "only separators") {
			t.Errorf("%q has %d records, and ends with %v", text, n, err)
		}
	}
}

// recordsOf returns the number of records in a file, and the error that follows them.
func recordsOf(t *testing.T, em *Emitter, path string) (int64, error) {
	return em.countRecords(t.Context(), &partition{location: location{path: path}}, final, false)
}

func TestAFileWithAPositionGoesOnSkippingRowsOfSeparators(t *testing.T) {
	dir := t.TempDir()
	open := func(nullRows bool) *Emitter {
		return openSource(t, dir, Paths("f").Expect(emitter.Content{NullRows: nullRows}).(Source), emitter.CSV)
	}
	put(t, filepath.Join(dir, "f"), "a,b\n1,x\n")
	r := mustBegin(t, open(false), nil)
	r.expect("1,x")
	r.close()
	appendFile(t, filepath.Join(dir, "f"), ",\n2,y\n")
	r = mustBegin(t, open(true), r.at)
	r.expect("2,y")
	r.close()
}
