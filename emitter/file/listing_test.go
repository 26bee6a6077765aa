package file

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/tridentd/tridentd/emitter"
)

// BenchmarkListing measures a listing that finds one new file among many that have been read.
func BenchmarkListing(b *testing.B) {
	const files = 20_000
	for kind, name := range map[string]func(i int) string{
		"counters": func(i int) string { return fmt.Sprintf("export-%d.csv", i) },
		"random":   func(int) string { return fmt.Sprintf("%016x.csv", rand.Uint64()) },
	} {
		b.Run(kind, func(b *testing.B) {
			dir := b.TempDir()
			n := 0
			addFile := func() {
				n++
				if err := os.WriteFile(filepath.Join(dir, name(n)), fmt.Appendln(nil, n), 0o644); err != nil {
					b.Fatal(err)
				}
			}
			for range files {
				addFile()
			}
			source := Paths("*")
			source.poll = 24 * time.Hour
			source.notify = false
			source.workers = 0
			em, err := source.Open("src", emitter.Lines, emitter.Env{Dir: dir, OrderMatters: true})
			if err != nil {
				b.Fatal(err)
			}
			r := mustBegin(b, em.(*Emitter), nil)
			defer r.close()
			for _, f := range r.em.order {
				f.planned = 1
			}
			for b.Loop() {
				addFile()
				r.em.pollOnce()
				r.admit(r.em.Discovered())
			}
		})
	}
}
