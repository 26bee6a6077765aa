package file

import (
	"maps"
	"os"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
)

func expectEnds(t *testing.T, em *Emitter, want map[batch.Partition]int64) {
	t.Helper()
	if got, err := em.Ends(t.Context()); err != nil || !maps.Equal(got, want) {
		t.Fatalf("the ends are %v (%v), want %v", got, err, want)
	}
}

func TestEndsFindsNewFiles(t *testing.T) {
	d := logDir{t, t.TempDir()}
	r := byHand(t, d.dir, Paths("*"))
	put(t, d.path("new"), "a\nb")
	put(t, d.path("empty"), "")
	put(t, d.path("upload.tmp"), "x\n")
	expectEnds(t, r.em, map[batch.Partition]int64{part("new"): 2})
	r.expect("a", "b")
}

func TestEndsWaitsForANewCompressedFile(t *testing.T) {
	d := logDir{t, t.TempDir()}
	em := unpolled(t, d.dir, Paths("*"))
	em.source.poll = 20 * time.Millisecond
	r := mustBegin(t, em, nil)
	t.Cleanup(r.close)
	staged := logDir{t, t.TempDir()}.path("new.gz")
	put(t, staged, compress("gzip", "a\nb\n"))
	d.must(os.Rename(staged, d.path("new.gz")))
	expectEnds(t, em, map[batch.Partition]int64{part("new.gz"): 2})
}

func TestEndsFindsTheNextGenerationOfALog(t *testing.T) {
	d := logDir{t, t.TempDir()}
	d.log("a")
	r := byHand(t, d.dir, Paths("app.log").Rotate(true))
	r.expect("a")
	r.idle(part("app.log"))
	d.must(os.Rename(d.path("app.log"), d.path("app.log.1")))
	d.log("b", "c")
	next := part("app.log")
	next.Number++
	expectEnds(t, r.em, map[batch.Partition]int64{part("app.log"): 1, next: 2})
}

func TestEndsOfAFileThatWasReadAndDeleted(t *testing.T) {
	d := logDir{t, t.TempDir()}
	d.log("a")
	r := byHand(t, d.dir, Paths("*"))
	r.expect("a")
	r.idle(part("app.log"))
	d.must(os.Remove(d.path("app.log")))
	expectEnds(t, r.em, map[batch.Partition]int64{part("app.log"): 1})
}
