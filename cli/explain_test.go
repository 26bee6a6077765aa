package cli_test

import (
	"strings"
	"testing"
)

func TestExplainReachesAcrossAChangeOfThePipeline(t *testing.T) {
	t.Parallel()
	p := fromFiles(t)
	p.feed("a", "bb")
	p.run()
	p.lengths = true
	p.exits(0, "migrate", "--backfill", "lengths")
	if _, note := p.exits(0, "explain", "counts", "a"); !strings.HasPrefix(note, "1 change in txids 1 to 2 (replayed)") {
		t.Errorf("right after the migration: %s", note)
	}
	p.feed("a", "a")
	p.run()
	out, note := p.exits(0, "explain", "counts", "a", "--format", "csv")
	if !strings.Contains(out, ",update,n=1,n=3,") || !strings.HasPrefix(note, "2 changes in txids 1 to 3 (replayed)") {
		t.Errorf("%s%s", out, note)
	}
	p.exits(2, "explain", "counts", "a", "--from", "4")
}
