package daemon_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
)

// produceTo writes n records with one value to a partition of topic t.
func (b *brokers) produceTo(partition int32, n int, value string) {
	b.t.Helper()
	for range n {
		b.send(&kgo.Record{Topic: "t", Partition: partition, Value: []byte(value)})
	}
}

// countingTwoTopics is a job that has counted one record "a" in topic t and one record "u" in topic u.
func countingTwoTopics(t *testing.T) (*job, *brokers) {
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.topic("u", 1)
	b.produce("t", "a")
	b.produce("u", "u")
	j := newJob(t, b, strings.Replace(counting(""), "[t]", "[t, u]", 1))
	j.run(0)
	return j, b
}

// The reset must leave the healthy partition alone, and the batches after it must be verifiable.
func TestRemedyForOutOfRange(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("t", 2)
	b.produceTo(0, 2, "a")
	b.produceTo(1, 3, "healthy")
	j := newJob(t, b, counting(""))
	j.run(0)
	txid := j.committedTxid()
	b.produceTo(0, 2, "lost")
	b.produceTo(0, 4, "b")
	b.deleteBelow("t", 4)

	stop := j.haltsWith(batch.CodeOutOfRange)
	j.tells(stop.log, fmt.Sprintf("committed txid %d\n", txid))
	stop.follow("offsets reset")
	j.resumesWith("a,2", "b,4", "healthy,3")

	out := j.failsWith(batch.CodeUnreplayable, "replay", "--verify").follow("replay")
	j.tells(out, "4 records: input, changes and final state equal", "is gone: the replay began at a later copy")
	if exit, out, errs := j.command("replay", "--verify", "--from", fmt.Sprint(txid+2)); exit != 0 {
		t.Errorf("replay of the batches after the reset: exit %d\n%s%s", exit, out, errs)
	}
}

func TestRemedyForTopicChanged(t *testing.T) {
	t.Parallel()
	recreated := func(t *testing.T) *job {
		j, b := countingTwoTopics(t)
		b.drop("t")
		b.topic("t", 1)
		b.produce("t", "b", "b")
		return j
	}
	t.Run("keeping the results", func(t *testing.T) {
		j := recreated(t)
		j.haltsWith(batch.CodeTopicChanged).follow("offsets reset")
		j.resumesWith("a,1", "b,2", "u,1")
		j.failsWith(batch.CodeUnreplayable, "replay", "--verify").follow("replay")
	})
	t.Run("starting over", func(t *testing.T) {
		j := recreated(t)
		j.haltsWith(batch.CodeTopicChanged).startOver()
		j.resumesWith("b,2", "u,1")
	})
	t.Run("found by lag", func(t *testing.T) {
		j := recreated(t)
		j.lag(1, "1,2,, 1,1,0,0", "recreated")
		j.failsWith(batch.CodeTopicChanged, "lag").follow("offsets reset")
		j.lag(0, "0,2,2,0 1,1,0,0")
	})
}

func TestRemedyForTopicMissing(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	j := newJob(t, b, counting(""))
	j.haltsWith(batch.CodeTopicMissing).says("create the topic")
	b.topic("t", 1)
	b.produce("t", "a")
	j.resumesWith("a,1")
}

func TestRemedyForLogTruncated(t *testing.T) {
	t.Parallel()
	disk := &diskBrokers{t: t, dir: filepath.Join(t.TempDir(), "kafka"), addrs: map[string]string{}}
	b := disk.open()
	b.topic("t", 2)
	b.produceTo(0, 2, "a")
	b.produceTo(1, 3, "healthy")
	b.fake.Close()
	replica := filepath.Join(t.TempDir(), "replica")
	if err := os.CopyFS(replica, os.DirFS(disk.dir)); err != nil {
		t.Fatal(err)
	}
	b = disk.open()
	b.produceTo(0, 2, "a")
	j := newJob(t, b, counting(", group: off"))
	j.run(0)
	b.fake.Close()
	disk.dir = replica
	b = disk.open()

	j.lag(1, "4,2,, 3,3,0,0", "partition 0 was truncated")
	j.haltsWith(batch.CodeLogTruncated).follow("offsets reset")
	b.produceTo(0, 1, "b")
	j.resumesWith("a,4", "b,1", "healthy,3")
}

// The remedy for records lost to retention must not rewind a partition that was truncated.
func TestRemedyForOutOfRangeLeavesATruncatedPartition(t *testing.T) {
	t.Parallel()
	disk := &diskBrokers{t: t, dir: filepath.Join(t.TempDir(), "kafka"), addrs: map[string]string{}}
	b := disk.open()
	b.topic("t", 2)
	b.produceTo(0, 1, "a")
	b.produceTo(1, 3, "cut")
	b.fake.Close()
	replica := filepath.Join(t.TempDir(), "replica")
	if err := os.CopyFS(replica, os.DirFS(disk.dir)); err != nil {
		t.Fatal(err)
	}
	b = disk.open()
	b.produceTo(1, 1, "cut")
	j := newJob(t, b, counting(", group: off"))
	j.run(0)
	b.fake.Close()
	disk.dir = replica
	b = disk.open()
	b.produceTo(0, 1, "lost")
	b.produceTo(0, 1, "b")
	b.deleteBelow("t", 2)

	j.offsets(0, "reset", "--to", "earliest", "--out-of-range", "--yes")
	j.haltsWith(batch.CodeLogTruncated).follow("offsets reset")
	j.resumesWith("a,1", "b,1", "cut,4")
}

func TestRemedyForFileChanged(t *testing.T) {
	t.Parallel()
	j := newJob(t, nil, strings.Replace(countingFile(""), "[in.txt]", "[in.txt, other.txt]", 1))
	j.put("in.txt", "a\n")
	j.put("other.txt", "other\n")
	j.run(0)

	j.put("in.txt", "x\nb\n")
	j.haltsWith(batch.CodeFileChanged).says("put the file back as it was")
	j.failsWith(batch.CodeFileChanged, "lag")
	j.put("in.txt", "a\nb\n")
	j.resumesWith("a,1", "b,1", "other,1")

	j.put("in.txt", "c\nc\nc\n")
	j.haltsWith(batch.CodeFileChanged).follow("offsets reset")
	j.resumesWith("a,1", "b,1", "c,3", "other,1")
}

func TestRemedyForFileMissing(t *testing.T) {
	t.Parallel()
	j := newJob(t, nil, strings.Replace(countingFile(""), "[in.txt]", "[in.txt, yesterday.log]", 1))
	j.put("in.txt", "a\n")
	j.haltsWith(batch.CodeFileMissing).says("put the file back")
	j.put("yesterday.log", "b\n")
	j.resumesWith("a,1", "b,1")

	j.removes(filepath.Join(j.dir, "yesterday.log"))
	j.put("in.txt", "a\na\n")
	j.haltsWith(batch.CodeFileMissing).says("remove it from the source's paths")
	j.replace(", yesterday.log", "")
	j.resumesWith("a,2", "b,1")
}

func TestRemedyForFileDamaged(t *testing.T) {
	t.Parallel()
	j := newJob(t, nil, strings.Replace(countingFile(""), "in.txt", "in.txt.gz", 1))
	whole := append(zipped(t, "a\na\n"), zipped(t, "b\nb\nb\n")...)
	j.put("in.txt.gz", string(whole[:len(whole)-12]))
	j.haltsWith(batch.CodeFileDamaged).says("replace the file with an intact copy and start again")
	j.put("in.txt.gz", string(whole))
	j.resumesWith("a,2", "b,3")
}

// Retention has deleted processed records, and no reset has left a base snapshot.
func TestRemedyForUnreplayableHistory(t *testing.T) {
	t.Parallel()
	j, b := countingTwoTopics(t)
	b.deleteBelow("t", 1)
	j.failsWith(batch.CodeUnreplayable, "replay", "--verify").says("with --from").follow("savepoint create")
	from := j.committedTxid() + 1
	b.produce("t", "a")
	j.resumesWith("a,2", "u,1")
	if exit, out, errs := j.command("replay", "--verify", "--from", fmt.Sprint(from)); exit != 0 {
		t.Errorf("exit %d\n%s%s", exit, out, errs)
	}
}

func TestLagIsUnknownWhileBrokersAreUnreachable(t *testing.T) {
	t.Parallel()
	j, b := countingTwoTopics(t)
	never := newJob(t, b, counting(""))
	b.fake.Close()
	for _, j := range []*job{j, never} {
		j.eventually(func() bool { // on a busy machine the time can run out before the store is read
			exit, out, errs := j.command("lag", "--timeout", "500ms")
			if exit != 1 || out != "" && !strings.HasSuffix(out, "total: lag unknown\n") {
				t.Fatalf("exit %d\n%s%s", exit, out, errs)
			}
			return out != ""
		})
	}
}
