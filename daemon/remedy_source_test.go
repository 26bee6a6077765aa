package daemon_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// produceTo writes n records with one value to a partition of topic t.
func produceTo(b *e2e.Brokers, partition int32, n int, value string) {
	b.T.Helper()
	for range n {
		b.Send(&kgo.Record{Topic: "t", Partition: partition, Value: []byte(value)})
	}
}

// countingTwoTopics is a job that has counted one record "a" in topic t and one record "u" in topic u.
func countingTwoTopics(t *testing.T) (*e2e.Job, *e2e.Brokers) {
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Topic("u", 1)
	b.Produce("t", "a")
	b.Produce("u", "u")
	j := e2e.NewJob(t, b, strings.Replace(e2e.CountingTopic(""), "[t]", "[t, u]", 1))
	j.Run(0)
	return j, b
}

// The reset must leave the healthy partition alone, and the batches after it must be verifiable.
func TestRemedyForOutOfRange(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 2)
	produceTo(b, 0, 2, "a")
	produceTo(b, 1, 3, "healthy")
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	j.Run(0)
	txid := j.CommittedTxid()
	produceTo(b, 0, 2, "lost")
	produceTo(b, 0, 4, "b")
	b.DeleteBelow("t", 4)

	stop := j.HaltsWith(batch.CodeOutOfRange)
	j.Tells(stop.Log, fmt.Sprintf("committed txid %d\n", txid))
	stop.Follow("offsets reset")
	j.ResumesWith("a,2", "b,4", "healthy,3")

	out := j.FailsWith(batch.CodeUnreplayable, "replay", "--verify").Follow("replay")
	j.Tells(out, "4 records: input, changes and final state equal", "is gone: the replay began at a later copy")
	if exit, out, errs := j.Command("replay", "--verify", "--from", fmt.Sprint(txid+2)); exit != 0 {
		t.Errorf("replay of the batches after the reset: exit %d\n%s%s", exit, out, errs)
	}
}

func TestRemedyForTopicChanged(t *testing.T) {
	t.Parallel()
	recreated := func(t *testing.T) *e2e.Job {
		j, b := countingTwoTopics(t)
		b.Drop("t")
		b.Topic("t", 1)
		b.Produce("t", "b", "b")
		return j
	}
	t.Run("keeping the results", func(t *testing.T) {
		j := recreated(t)
		j.HaltsWith(batch.CodeTopicChanged).Follow("offsets reset")
		j.ResumesWith("a,1", "b,2", "u,1")
		j.FailsWith(batch.CodeUnreplayable, "replay", "--verify").Follow("replay")
	})
	t.Run("starting over", func(t *testing.T) {
		j := recreated(t)
		j.HaltsWith(batch.CodeTopicChanged).StartOver()
		j.ResumesWith("b,2", "u,1")
	})
	t.Run("found by lag", func(t *testing.T) {
		j := recreated(t)
		j.Lag(1, "1,2,, 1,1,0,0", "recreated")
		j.FailsWith(batch.CodeTopicChanged, "lag").Follow("offsets reset")
		j.Lag(0, "0,2,2,0 1,1,0,0")
	})
}

func TestRemedyForTopicMissing(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	j.HaltsWith(batch.CodeTopicMissing).Says("create the topic")
	b.Topic("t", 1)
	b.Produce("t", "a")
	j.ResumesWith("a,1")
}

func TestRemedyForLogTruncated(t *testing.T) {
	t.Parallel()
	disk := e2e.NewDiskBrokers(t)
	b := disk.Open()
	b.Topic("t", 2)
	produceTo(b, 0, 2, "a")
	produceTo(b, 1, 3, "healthy")
	b.Fake.Close()
	replica := filepath.Join(t.TempDir(), "replica")
	if err := os.CopyFS(replica, os.DirFS(disk.Dir)); err != nil {
		t.Fatal(err)
	}
	b = disk.Open()
	produceTo(b, 0, 2, "a")
	j := e2e.NewJob(t, b, e2e.CountingTopic(", group: off"))
	j.Run(0)
	b.Fake.Close()
	disk.Dir = replica
	b = disk.Open()

	j.Lag(1, "4,2,, 3,3,0,0", "partition 0 was truncated")
	j.HaltsWith(batch.CodeLogTruncated).Follow("offsets reset")
	produceTo(b, 0, 1, "b")
	j.ResumesWith("a,4", "b,1", "healthy,3")
}

// The remedy for records lost to retention must not rewind a partition that was truncated.
func TestRemedyForOutOfRangeLeavesATruncatedPartition(t *testing.T) {
	t.Parallel()
	disk := e2e.NewDiskBrokers(t)
	b := disk.Open()
	b.Topic("t", 2)
	produceTo(b, 0, 1, "a")
	produceTo(b, 1, 3, "cut")
	b.Fake.Close()
	replica := filepath.Join(t.TempDir(), "replica")
	if err := os.CopyFS(replica, os.DirFS(disk.Dir)); err != nil {
		t.Fatal(err)
	}
	b = disk.Open()
	produceTo(b, 1, 1, "cut")
	j := e2e.NewJob(t, b, e2e.CountingTopic(", group: off"))
	j.Run(0)
	b.Fake.Close()
	disk.Dir = replica
	b = disk.Open()
	produceTo(b, 0, 1, "lost")
	produceTo(b, 0, 1, "b")
	b.DeleteBelow("t", 2)

	j.Offsets(0, "reset", "--to", "earliest", "--out-of-range", "--yes")
	j.HaltsWith(batch.CodeLogTruncated).Follow("offsets reset")
	j.ResumesWith("a,1", "b,1", "cut,4")
}

func TestRemedyForFileChanged(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, strings.Replace(e2e.CountingFile(""), "[in.txt]", "[in.txt, other.txt]", 1))
	j.Put("in.txt", "a\n")
	j.Put("other.txt", "other\n")
	j.Run(0)

	j.Put("in.txt", "x\nb\n")
	j.HaltsWith(batch.CodeFileChanged).Says("put the file back as it was")
	j.FailsWith(batch.CodeFileChanged, "lag")
	j.Put("in.txt", "a\nb\n")
	j.ResumesWith("a,1", "b,1", "other,1")

	j.Put("in.txt", "c\nc\nc\n")
	j.HaltsWith(batch.CodeFileChanged).Follow("offsets reset")
	j.ResumesWith("a,1", "b,1", "c,3", "other,1")
}

func TestRemedyForFileMissing(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, strings.Replace(e2e.CountingFile(""), "[in.txt]", "[in.txt, yesterday.log]", 1))
	j.Put("in.txt", "a\n")
	j.HaltsWith(batch.CodeFileMissing).Says("put the file back")
	j.Put("yesterday.log", "b\n")
	j.ResumesWith("a,1", "b,1")

	j.Removes(filepath.Join(j.Dir, "yesterday.log"))
	j.Put("in.txt", "a\na\n")
	j.HaltsWith(batch.CodeFileMissing).Says("remove it from the source's paths")
	j.Replace(", yesterday.log", "")
	j.ResumesWith("a,2", "b,1")
}

func TestRemedyForFileDamaged(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, strings.Replace(e2e.CountingFile(""), "in.txt", "in.txt.gz", 1))
	whole := append(zipped(t, "a\na\n"), zipped(t, "b\nb\nb\n")...)
	j.Put("in.txt.gz", string(whole[:len(whole)-12]))
	j.HaltsWith(batch.CodeFileDamaged).Says("replace the file with an intact copy and start again")
	j.Put("in.txt.gz", string(whole))
	j.ResumesWith("a,2", "b,3")
}

// Retention has deleted processed records, and no reset has left a base snapshot.
func TestRemedyForUnreplayableHistory(t *testing.T) {
	t.Parallel()
	j, b := countingTwoTopics(t)
	b.DeleteBelow("t", 1)
	j.FailsWith(batch.CodeUnreplayable, "replay", "--verify").Says("with --from").Follow("savepoint create")
	from := j.CommittedTxid() + 1
	b.Produce("t", "a")
	j.ResumesWith("a,2", "u,1")
	if exit, out, errs := j.Command("replay", "--verify", "--from", fmt.Sprint(from)); exit != 0 {
		t.Errorf("exit %d\n%s%s", exit, out, errs)
	}
}

func TestLagIsUnknownWhileBrokersAreUnreachable(t *testing.T) {
	t.Parallel()
	j, b := countingTwoTopics(t)
	never := e2e.NewJob(t, b, e2e.CountingTopic(""))
	b.Fake.Close()
	for _, j := range []*e2e.Job{j, never} {
		j.Eventually(func() bool { // on a busy machine the time can run out before the store is read
			exit, out, errs := j.Command("lag", "--timeout", "500ms")
			if exit != 1 || out != "" && !strings.HasSuffix(out, "total: lag unknown\n") {
				t.Fatalf("exit %d\n%s%s", exit, out, errs)
			}
			return out != ""
		})
	}
}
