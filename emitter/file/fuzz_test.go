package file

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

// FuzzIdentity checks that an identity has one spelling, so that equal ones are equal as text.
func FuzzIdentity(f *testing.F) {
	f.Add("")
	f.Add(fingerprint{bytes: 1 << 40, sum: 0xabc}.String())
	f.Add("-1:1")
	f.Add(";csv;quotes=bare;backslash;columns=a%3Bb,,c,;headerless;revision=1")
	f.Add("9:0000000000000001;csv;encoding=utf-16le;cr;separator=59;decimal=44;trim;skip=2;blanks;upgraded=4;quote=7;head=3:0000000000000002")
	f.Fuzz(func(t *testing.T, s string) {
		id, err := parseIdentity(s)
		if err == nil && (id.String() != s || id.at.bytes < 0) {
			t.Errorf("%q is read as %s", s, id)
		}
	})
}

// FuzzCutter checks that any file gives the same records with any buffer size, and again under its recorded identity,
// and that the elements of a JSON array are those that encoding/json finds.
func FuzzCutter(f *testing.F) {
	for _, seed := range []string{
		"a;b\r1,5;\"x\ry\"\r", "Title\n\na,b\n1,\"open\n2,\"x\"\n3,\"\n", "sep=|\na|b\n|\n1|2", "\xff\xfea\x00\n\x001\x00",
		"[{\"a\":[1,\"]\"]},\n{}]", "{\n\"a\":\n{\"b\":1},\n{\"c\":2}\n", "{}\n \n{}", "\x1f\x8b\x08",
	} {
		f.Add([]byte(seed), true)
		f.Add([]byte(seed), false)
	}
	path := filepath.Join(f.TempDir(), "f")
	f.Fuzz(func(t *testing.T, data []byte, csv bool) {
		if err := os.WriteFile(path, data, 0o644); err != nil {
			t.Fatal(err)
		}
		read := func(size int, form *identity) (records []string, _ *identity, _ error) {
			s, framing := Paths(path), emitter.CSV
			s.block = size
			if !csv {
				s.content.JSON, framing = true, emitter.Lines
			}
			c := s.reading(framing).newCutter(path, form)
			defer c.detach()
			for {
				b, err := c.cut(t.Context(), final)
				if err != nil {
					return records, &c.form, err
				}
				b.yield(t.Context(), batch.Range{End: b.next()}, func(c *batch.Chunk) error {
					for _, r := range c.Records {
						records = append(records, string(r.Value))
					}
					return nil
				})
			}
		}
		want, form, err := read(1<<16, nil)
		if got, _, _ := read(3, nil); !slices.Equal(got, want) {
			t.Fatalf("small buffers give %q, a large one %q", got, want)
		}
		if len(want) == 0 {
			return
		}
		if got, _, _ := read(5, form); !slices.Equal(got, want) {
			t.Fatalf("%s gives %q, detection gave %q", form, got, want)
		}
		var elements []json.RawMessage
		if form.syntax == jsonArray && json.Unmarshal(data, &elements) == nil {
			same := func(a json.RawMessage, b string) bool { return bytes.Equal(a, bytes.TrimSpace([]byte(b))) }
			if !errors.Is(err, io.EOF) || !slices.EqualFunc(elements, want, same) {
				t.Fatalf("elements %q, %v; want %q", want, err, elements)
			}
		}
	})
}
