package daemon_test

import (
	"os"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/pebblestate"
)

// TestRestoreBehindASink: behind a restore every txid up to the highest that a sink's target holds is run again with its recorded
// ranges, or the start is refused. The restored store has an epoch above the one that it replaces.
func TestRestoreBehindASink(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, `pipeline: sent
batch: {max_records: 2}
sources:
  lines:
    file: {paths: ["in-*.txt"]}
    decode: string
streams:
  counts:
    from: lines
    steps:
      - group_by: [value]
      - aggregate: {n: count()}
sinks:
  out: {from: lines, fields: [value], file: {dir: out}}
`)
	j.Put("in-1.txt", "a\nb\nc\nd\n")
	j.Run(0)
	j.Must(0, "savepoint", "create", "--name", "s")
	j.Put("in-2.txt", "e\nf\ng\nh\n")
	j.Run(0)
	before, was := j.Ranges(), epochOf(j, j.Store())
	if len(before) != 4 {
		t.Fatalf("batches %q", before)
	}
	outHolds(j, "out", "a", "b", "c", "d", "e", "f", "g", "h")

	// back puts what was replaced in the directory's place again.
	back := func() {
		t.Helper()
		aside := besideStore(j)
		if len(aside) != 1 || !pebblestate.Exists(aside[0]) {
			t.Fatalf("there is %v beside the directory", aside)
		}
		if err := os.RemoveAll(j.Store()); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(aside[0], j.Store()); err != nil {
			t.Fatal(err)
		}
	}
	for _, to := range []struct {
		txid string
		more []string
	}{{txid: "2"}, {txid: "3", more: []string{"--to-txid", "3"}}} {
		flags := append([]string{"s", "--replace"}, to.more...)
		j.Tells(j.Must(1, "savepoint", "restore", flags...), "sink out", "--to-txid 4 reruns the batches that the sink already has")
		if _, err := os.Stat(j.Store() + pebblestate.SuffixRestoring); err == nil || len(besideStore(j)) > 0 {
			t.Errorf("a refused restore left %v", besideStore(j))
		}
		j.Tells(j.Must(0, "savepoint", "restore", append(flags, "--any-sinks")...), "the next run will be refused", "the target holds txid 4")
		j.Refused(4, "sink out", "the target holds txid 4, the store ends at txid "+to.txid, "savepoint restore --to-txid")
		if got := j.Ranges(); !slices.Equal(got, before[:len(got)]) || len(got) != int(to.txid[0]-'0') {
			t.Errorf("a start that was refused has left the batches %q", got)
		}
		outHolds(j, "out", "a", "b", "c", "d", "e", "f", "g", "h")
		back()
	}
	j.Must(0, "savepoint", "restore", "s", "--replace", "--to-txid", "4")
	if got := j.Ranges(); !slices.Equal(got, before) {
		t.Errorf("batches %q, recorded were %q", got, before)
	}
	if got := epochOf(j, j.Store()); got < was {
		t.Errorf("epoch %d, that of what was replaced is %d", got, was)
	}
	j.Put("in-3.txt", "i\n")
	j.Run(0)
	if got := epochOf(j, j.Store()); got <= was {
		t.Errorf("the run has epoch %d, that of what was replaced is %d", got, was)
	}
	outHolds(j, "out", "a", "b", "c", "d", "e", "f", "g", "h", "i")
	j.Holds("counts", "a,1", "b,1", "c,1", "d,1", "e,1", "f,1", "g,1", "h,1", "i,1")
	if code, said := j.Verify(); code != 0 {
		t.Errorf("exit %d\n%s", code, said)
	}
}
