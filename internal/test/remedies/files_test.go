package remedies

import (
	"bytes"
	"compress/gzip"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

func TestRemedyForUnreplayableFileThatCannotBeRestored(t *testing.T) {
	t.Parallel()
	p := counting(t, fromFile, twoSinks).withRecordedBatch()
	p.write("in.jsonl", events("a"))
	p.run().fails(batch.CodeUnreplayable).follow("abandon").succeeds()
	p.write("in.jsonl", events("ac"))
	p.continuesWith("a,1 c,1")
	p.tableHolds("two", "a,1 c,1")
}

func TestRemedyForUnreplayableBatchThatAllSinksHold(t *testing.T) {
	t.Parallel()
	p := counting(t, fromFile, twoSinks).withRecordedBatch()
	p.deliverExcept()
	p.write("in.jsonl", events("ac"))
	p.run().fails(batch.CodeUnreplayable).
		follow("abandon").fails(batch.CodeSinkAhead).
		follow("abandon").fails(batch.CodeSinkAhead).
		follow("abandon").succeeds().says("stays in one, two").says("offsets 1 to 1")

	p.run().fails(batch.CodeSinkAhead).follow("sinks reset").fails(batch.CodeSinkDiffers).follow("sinks reset").succeeds()
	p.renameSink("two")
	p.continuesWith("a,1 c,1")
	p.tableHolds("one", "a,1 c,1")
	p.tableHolds("two", "a,1 b,1 c,1") // nobody has reconciled this one
	p.command("replay", "--verify").succeeds()
}

func TestRemedyForFileMissingNextToASimilarOne(t *testing.T) {
	t.Parallel()
	p := newProject(t, "p.yaml", countingInYAML)
	p.edit("in.jsonl", "day1.jsonl, day2.jsonl")
	p.write("day1.jsonl", events("a"))
	p.write("day2.jsonl", events("b"))
	p.run().succeeds()
	p.remove("day1.jsonl")
	p.write("day2.jsonl", events("bb"))
	p.run().fails(batch.CodeFileMissing).says("remove it from the source's paths")
	p.edit("day1.jsonl, ", "")
	p.continuesWith("a,1 b,2")
}

func TestRemedyForFileDamagedWithoutACopy(t *testing.T) {
	t.Parallel()
	p := counting(t, "connector = 'file', paths = '*.gz'", "")
	compressed := func(letters string) string {
		var out bytes.Buffer
		w := gzip.NewWriter(&out)
		_, err := w.Write([]byte(events(letters)))
		p.check(err)
		p.check(w.Close())
		return out.String()
	}
	p.write("1.gz", compressed("a"))
	p.run().succeeds()
	p.write("2.gz", compressed("b")[:14])
	p.write("3.gz", compressed("c"))
	p.run().fails(batch.CodeFileDamaged).says("move it away")
	p.remove("2.gz")
	p.continuesWith("a,1 c,1")
}
