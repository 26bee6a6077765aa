package daemon_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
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
func sunk(t *testing.T) (j *job, saved, last uint64) {
	t.Helper()
	j = newJob(t, nil, sinking)
	j.put("in-1.txt", "a\nb\nc\n")
	j.run(0)
	saved = uint64(j.committedTxid())
	j.must(0, "savepoint", "create", "--name", "s")
	j.put("in-2.txt", "d\ne\nf\n")
	j.run(0)
	return j, saved, uint64(j.committedTxid())
}

// out is what the sink's folder holds, in the order of its files.
func (j *job) out(name string) []string {
	j.t.Helper()
	files, err := filepath.Glob(filepath.Join(j.dir, "out", name+"-*.jsonl"))
	if err != nil {
		j.t.Fatal(err)
	}
	var all []string
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			j.t.Fatal(err)
		}
		for line := range strings.Lines(string(b)) {
			value, _ := strings.CutPrefix(line, `{"value":"`)
			value, ok := strings.CutSuffix(value, "\"}\n")
			if !ok {
				j.t.Fatalf("%s: line %q", f, line)
			}
			all = append(all, value)
		}
	}
	return all
}

func (j *job) outHolds(name string, want ...string) {
	j.t.Helper()
	if got := j.out(name); !slices.Equal(got, want) {
		j.t.Errorf("sink %s holds %q, want %q", name, got, want)
	}
}

// TestRestoreWithoutTheStore: with the store that had committed what the target holds lost, the sink's new name is the way on.
func TestRestoreWithoutTheStore(t *testing.T) {
	t.Parallel()
	j, _, last := sunk(t)
	if err := os.Rename(j.store(), filepath.Join(t.TempDir(), "lost")); err != nil {
		t.Fatal(err)
	}
	j.tells(j.must(1, "savepoint", "restore", "s"), fmt.Sprintf("--to-txid %d over the store that committed", last), "if that is lost, rename the sink")
	j.rewrite(nil, strings.Replace(sinking, "  out: {", "  again: {", 1))
	j.must(0, "savepoint", "restore", "s")
	j.run(0)
	j.outHolds("out", "a", "b", "c", "d", "e", "f")
	j.outHolds("again", "d", "e", "f")
	j.holds("counts", "a,1", "b,1", "c,1", "d,1", "e,1", "f,1")
}

// TestRestoreEmptiedSink: where the target has less than it was given, the refusal says so.
func TestRestoreEmptiedSink(t *testing.T) {
	t.Parallel()
	j, _, _ := sunk(t)
	if err := os.RemoveAll(filepath.Join(j.dir, "out")); err != nil {
		t.Fatal(err)
	}
	j.tells(j.must(1, "savepoint", "restore", "s", "--replace"), "its target has no record of that", "if the destination was emptied")
}

// TestRestoreUnderASilentSink: a target that can't be asked doesn't keep a savepoint from being restored.
func TestRestoreUnderASilentSink(t *testing.T) {
	t.Parallel()
	j, saved, _ := sunk(t)
	out := filepath.Join(j.dir, "out")
	if err := os.Rename(out, out+".was"); err != nil {
		t.Fatal(err)
	}
	j.put("out", "a file, not a folder")
	j.tells(j.must(0, "savepoint", "restore", "s", "--replace"), "sink out couldn't be checked")
	if got := uint64(j.committedTxid()); got != saved {
		t.Errorf("txid %d, the savepoint is of %d", got, saved)
	}
}

// TestReplayIntoBehindASink: a store that is made as of an older txid is told to be one that the sink's target is ahead of.
func TestReplayIntoBehindASink(t *testing.T) {
	t.Parallel()
	j, saved, last := sunk(t)
	into := filepath.Join(t.TempDir(), "new")
	_, _, told := j.command("replay", "--into", into, "--to", fmt.Sprint(saved))
	j.tells(told, "a run of it would be refused", "the target holds txid")
	code, _, said := j.command("replay", "--into", into+"2", "--to", fmt.Sprint(last))
	if code != 0 || strings.Contains(said, "refused") {
		t.Errorf("a store as of the last txid: %s", said)
	}
}
