package file

import (
	"io"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/emitter"
)

func TestColumnsAreReadWithoutBlockingTheEmitter(t *testing.T) {
	for _, isFoundAtStart := range []bool{true, false} {
		for second, wantDiffer := range map[string]bool{"a": false, "b": true} {
			var em *Emitter
			oneColumn := func(r io.ReaderAt, size int64) ([]string, func() ([]byte, error), error) {
				em.Partitions() // never returns if the caller holds the emitter's lock
				name, err := io.ReadAll(io.NewSectionReader(r, 0, size))
				rest := []byte("record")
				return []string{string(name)}, func() (record []byte, _ error) {
					if rest == nil {
						return nil, io.EOF
					}
					record, rest = rest, nil
					return record, nil
				}, err
			}
			dir := t.TempDir()
			write := func() {
				put(t, filepath.Join(dir, "9"), "a")
				put(t, filepath.Join(dir, "10"), second)
			}
			em = openSource(t, dir, Paths("*").WithContainer(oneColumn), emitter.Lines)
			if isFoundAtStart {
				write()
			}
			r := mustBegin(t, em, nil)
			if !isFoundAtStart {
				write()
			}
			r.until("second file", func() bool {
				r.admit(em.Discovered())
				return len(em.Partitions()) == 2
			})
			r.close()
			if em.columnsDiffer != wantDiffer {
				t.Errorf("columns a and %s, found at the start %t: they differ: %t", second, isFoundAtStart, em.columnsDiffer)
			}
		}
	}
}
