package file

import (
	"encoding/binary"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/emitter"
)

func inUTF32(text string) string {
	var b []byte
	for _, r := range text {
		b = binary.LittleEndian.AppendUint32(b, uint32(r))
	}
	return string(b)
}

func TestAMarkOverridesTheNamedEncoding(t *testing.T) {
	const text = "a,b\n1,Zoë\n"
	for _, c := range []struct{ content, setting string }{
		{"a,b\n1,Zo\xeb\n", "windows-1252"},
		{"a,b\n1,Zo\xeb\n", "Latin-1"},
		{"a,b\n1,Zo\x89\n", "cp850"},
		{"a,b\n1,Zo\x89\n", "IBM850"},
		{inUTF16(text, false), "utf-16"},
		{inUTF16(text, true), "utf-16be"},
		{inUTF32(text), "utf-32"},
		{"\ufeff" + text, "windows-1252"},
		{inUTF16("\ufeff"+text, true), "utf-16"},
		{inUTF16("\ufeff"+text, false), "utf-8"},
	} {
		dir := t.TempDir()
		put(t, filepath.Join(dir, "f"), c.content)
		source := Paths("f").WithFormat(Format{Encoding: c.setting})
		r := mustBegin(t, openSource(t, dir, source, emitter.CSV), nil)
		r.expect("1,Zoë")
		r.close()
		r = mustBegin(t, openSource(t, dir, source, emitter.CSV), r.at)
		r.expect()
		r.close()
	}
}

// Earlier releases recognized UTF-16 without a mark.
func TestAStoredPositionKeepsItsEncoding(t *testing.T) {
	for _, c := range []struct{ setting, stored, first, second string }{
		{"utf-16be", "utf-16be", inUTF16("a,b\n1,x\n", true), inUTF16("2,Zoë\n", true)},
		{"cp850", "ibm850", "a,b\n1,x\n", "2,Zo\x89\n"},
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, "f")
		put(t, path, c.first)
		r := mustBegin(t, openSource(t, dir, Paths("f").WithFormat(Format{Encoding: c.setting}), emitter.CSV), nil)
		r.expect("1,x")
		r.close()
		for partition, at := range r.at {
			at.Identity = strings.Replace(at.Identity, "encoding="+c.setting, "encoding="+c.stored, 1)
			if !strings.Contains(at.Identity, "encoding="+c.stored) {
				t.Fatalf("the identity is %s", at.Identity)
			}
			r.at[partition] = at
		}
		appendFile(t, path, c.second)
		r = mustBegin(t, open(t, dir, emitter.CSV, "f"), r.at)
		r.expect("2,Zoë")
		r.close()
	}
}
