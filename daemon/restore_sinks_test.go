package daemon_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

const sinking = `pipeline: sinking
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
`

// sunk is a job with a sink that has run on behind its savepoint s.
func sunk(t *testing.T) (j *e2e.Job, saved, last uint64) {
	t.Helper()
	j = e2e.NewJob(t, nil, sinking)
	j.Put("in-1.txt", "a\nb\nc\n")
	j.Run(0)
	saved = uint64(j.CommittedTxid())
	j.Must(0, "savepoint", "create", "--name", "s")
	j.Put("in-2.txt", "d\ne\nf\n")
	j.Run(0)
	return j, saved, uint64(j.CommittedTxid())
}

// sinkOutput is what the sink's folder holds, in the order of its files.
func sinkOutput(j *e2e.Job, name string) []string {
	j.T.Helper()
	files, err := filepath.Glob(filepath.Join(j.Dir, "out", name+"-*.jsonl"))
	if err != nil {
		j.T.Fatal(err)
	}
	var all []string
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			j.T.Fatal(err)
		}
		for line := range strings.Lines(string(b)) {
			value, _ := strings.CutPrefix(line, `{"value":"`)
			value, ok := strings.CutSuffix(value, "\"}\n")
			if !ok {
				j.T.Fatalf("%s: line %q", f, line)
			}
			all = append(all, value)
		}
	}
	return all
}

func outHolds(j *e2e.Job, name string, want ...string) {
	j.T.Helper()
	if got := sinkOutput(j, name); !slices.Equal(got, want) {
		j.T.Errorf("sink %s holds %q, want %q", name, got, want)
	}
}

// TestRestoreWithoutTheStore: with the store that had committed what the target holds lost, the sink's new name is the way on.
func TestRestoreWithoutTheStore(t *testing.T) {
	t.Parallel()
	j, _, last := sunk(t)
	if err := os.Rename(j.Store(), filepath.Join(t.TempDir(), "lost")); err != nil {
		t.Fatal(err)
	}
	j.Tells(j.Must(1, "savepoint", "restore", "s"), fmt.Sprintf("--to-txid %d over the store that committed", last), "if that is lost, restore with --any-sinks")
	j.Rewrite(nil, strings.Replace(sinking, "  out: {", "  again: {", 1))
	j.Must(0, "savepoint", "restore", "s")
	j.Run(0)
	outHolds(j, "out", "a", "b", "c", "d", "e", "f")
	outHolds(j, "again", "d", "e", "f")
	j.Holds("counts", "a,1", "b,1", "c,1", "d,1", "e,1", "f,1")
}

// TestRestoreEmptiedSink: where the target has less than it was given, the refusal says so.
func TestRestoreEmptiedSink(t *testing.T) {
	t.Parallel()
	j, _, _ := sunk(t)
	if err := os.RemoveAll(filepath.Join(j.Dir, "out")); err != nil {
		t.Fatal(err)
	}
	j.Tells(j.Must(1, "savepoint", "restore", "s", "--replace"), "its target has no record of that", "if the destination was emptied")
}

// TestRestoreUnderASilentSink: a target that can't be asked doesn't keep a savepoint from being restored.
func TestRestoreUnderASilentSink(t *testing.T) {
	t.Parallel()
	j, saved, _ := sunk(t)
	out := filepath.Join(j.Dir, "out")
	if err := os.Rename(out, out+".was"); err != nil {
		t.Fatal(err)
	}
	j.Put("out", "a file, not a folder")
	j.Tells(j.Must(0, "savepoint", "restore", "s", "--replace"), "sink out couldn't be checked")
	if got := uint64(j.CommittedTxid()); got != saved {
		t.Errorf("txid %d, the savepoint is of %d", got, saved)
	}
}

// TestReplayIntoBehindASink: a store that is made as of an older txid is told to be one that the sink's target is ahead of.
func TestReplayIntoBehindASink(t *testing.T) {
	t.Parallel()
	j, saved, last := sunk(t)
	into := filepath.Join(t.TempDir(), "new")
	_, _, told := j.Command("replay", "--into", into, "--to", fmt.Sprint(saved))
	j.Tells(told, "a run of it would be refused", "the target holds txid")
	code, _, said := j.Command("replay", "--into", into+"2", "--to", fmt.Sprint(last))
	if code != 0 || strings.Contains(said, "refused") {
		t.Errorf("a store as of the last txid: %s", said)
	}
}
