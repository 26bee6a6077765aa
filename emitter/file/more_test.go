package file

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/emitter"
)

// The sizes of blocks and batches put their ends at every byte and record of the file.
func TestAPositionSaysWhetherARecordFollows(t *testing.T) {
	const records = 4
	lines := strings.Repeat(`{"id":1}`+"\n", records)
	rows := "id;n\r\n" + strings.Repeat("1;2\r\n", records)
	array := "[" + strings.Repeat(`{"id":1},`+"\n", records-1) + `{"id":1}` + "\n]\n"
	spaces := func(io.ReaderAt, int64) ([]string, func() ([]byte, error), error) {
		n := 0
		return []string{"schema"}, func() ([]byte, error) {
			n++
			if n > records {
				return nil, io.EOF
			}
			return []byte("    "), nil
		}, nil
	}
	for name, c := range map[string]struct {
		source  Source
		framing emitter.Framing
		text    string
	}{
		"text":              {Paths("f"), emitter.Lines, strings.Repeat("]\n", records)},
		"JSON lines":        {jsonFiles("f"), emitter.Lines, lines},
		"blank lines":       {jsonFiles("f"), emitter.Lines, lines + strings.Repeat(" \r\n", 20)},
		"JSON array":        {jsonFiles("f"), emitter.Lines, array},
		"empty JSON arrays": {jsonFiles("f"), emitter.Lines, array + "[]\n[ ]\n"},
		"CSV":               {Paths("f"), emitter.CSV, rows},
		"blank CSV rows":    {Paths("f"), emitter.CSV, rows + strings.Repeat(" ;\r\n", 20) + ";"},
		"UTF-16":            {Paths("f"), emitter.CSV, inUTF16("\ufeff"+rows+";\r\n", false)},
		"gzip":              {jsonFiles("f"), emitter.Lines, compress("gzip", lines)},
		"container":         {Paths("f").WithContainer(spaces), emitter.Lines, "unused"},
		"zstd":              {jsonFiles("f"), emitter.Lines, compress("zstd", lines+"\n")},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			put(t, filepath.Join(dir, "f"), c.text)
			form, _, err := openSource(t, dir, c.source, c.framing).source.begin(t.Context(), filepath.Join(dir, "f"))
			if err != nil {
				t.Fatal(err)
			}
			form.head = fingerprint{}
			for size := 8; size < 64; size++ {
				r := openSource(t, dir, c.source, c.framing).source
				r.block = size
				if got := moreFlags(t, r.newCutter(filepath.Join(dir, "f"), form)); got != "[true true true false]" {
					t.Errorf("blocks of %d bytes: %s", size, got)
				}
			}
		})
	}
}

// moreFlags plans each record of a file before the next block is cut, and returns what the positions say.
func moreFlags(t *testing.T, c *cutter) string {
	defer c.detach()
	var flags []bool
	for {
		b, _ := c.cut(t.Context(), growing)
		if b == nil {
			return fmt.Sprint(flags)
		}
		f := &partition{blocks: []*block{b}, next: b.next()}
		for n := b.base; n < b.next(); n++ {
			r, _ := f.plan(n, emitter.Limit{Records: 1})
			id, err := parseIdentity(r.Identity)
			if err != nil {
				t.Fatal(err)
			}
			flags = append(flags, id.more)
		}
	}
}

func TestCutOffJSONIsNoRecordAfterAPosition(t *testing.T) {
	const first = `{"id":1}` + "\n"
	for rest, want := range map[string]bool{"": false, `{"id":`: false, `{"id":2}`: true, first: true} {
		dir := t.TempDir()
		put(t, filepath.Join(dir, "f"), first+first+rest)
		r := mustBegin(t, openSource(t, dir, jsonFiles("f"), emitter.Lines), nil)
		r.take(part("f"), 2)
		r.close()
		if got := openSource(t, dir, jsonFiles("f"), emitter.Lines).HasRecordAfter(t.Context(), r.at[part("f")]); got != want {
			t.Errorf("with the rest %q: got %t, want %t", rest, got, want)
		}
	}
}
