package file

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
)

func TestBlockIsNotReusedWhileItIsRead(t *testing.T) {
	const records = 3000 // several times what is read ahead
	line := func(n int64) string { return fmt.Sprintf("record %d", n) }
	var text strings.Builder
	for n := range int64(records) {
		text.WriteString(line(n) + "\n")
	}
	dir := t.TempDir()
	put(t, filepath.Join(dir, "a"), text.String())
	r, p := mustBegin(t, open(t, dir, emitter.Lines, "a"), nil), part("a")
	defer r.close()
	var first batch.Range
	r.until("range", func() (ok bool) { first, ok = r.em.Plan(p, 0, emitter.Limit{Records: 3}); return ok })
	err := r.em.Read(t.Context(), first, func(c *batch.Chunk) error {
		for n, got := range r.take(p, records) {
			if got != line(int64(n)) {
				t.Fatalf("record %d is %q", n, got)
			}
		}
		for _, rec := range c.Records {
			if string(rec.Value) != line(rec.Offset) {
				t.Errorf("record %d has become %q", rec.Offset, rec.Value)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
