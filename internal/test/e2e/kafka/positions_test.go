package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

// TestStartPolicyCountsOnce: where the first run begins decides nothing later.
func TestStartPolicyCountsOnce(t *testing.T) {
	t.Parallel()
	t.Run("twice from the earliest", func(t *testing.T) {
		t.Parallel()
		b := e2e.FakeBrokers(t, kfake.SeedTopics(1, "t"))
		b.Produce("t", e2e.Times(5, "a")...)
		j := e2e.NewJob(t, b, e2e.CountingTopic(", start: earliest"))
		j.Run(0)
		j.Run(0)
		j.Holds("counts", "a,5")
		j.CheckRanges(0, 5)
	})
	t.Run("latest of an empty topic", func(t *testing.T) {
		t.Parallel()
		b := e2e.FakeBrokers(t, kfake.SeedTopics(1, "t"))
		j := e2e.NewJob(t, b, e2e.CountingTopic(", start: latest"))
		j.Run(0)
		b.Produce("t", e2e.Times(3, "a")...)
		j.Run(0)
		j.Holds("counts", "a,3")
		j.CheckRanges(0, 3)
	})
	t.Run("killed before the first record", func(t *testing.T) {
		t.Parallel()
		b := e2e.FakeBrokers(t, kfake.SeedTopics(1, "t"))
		j := e2e.NewJob(t, b, e2e.CountingTopic(", start: latest"))
		p := j.Spawn(j.RunArgs()...)
		j.Await("a position", func(st *server.Status) bool {
			return st.Ready && len(st.Partitions) == 1 && st.Partitions[0].Committed == 0
		})
		p.Signal(syscall.SIGKILL)
		p.Exit(e2e.Patience)
		b.Produce("t", e2e.Times(3, "a")...)
		j.Run(0)
		j.Holds("counts", "a,3")
		j.CheckRanges(0, 3)
	})
	t.Run("far behind", func(t *testing.T) {
		t.Parallel()
		b := e2e.FakeBrokers(t, kfake.SeedTopics(1, "t"))
		b.Produce("t", e2e.Times(10, "a")...)
		j := e2e.NewJob(t, b, e2e.CountingTopic(", start: earliest"))
		j.Run(0)
		j.Rewrite(b, e2e.CountingTopic(", start: latest"))
		for range 15 {
			b.Produce("t", e2e.Times(10_000, "a")...)
		}
		j.Run(0)
		j.Holds("counts", "a,150010")
		j.CheckRanges(0, 150_010)
	})
}

// TestPositionBelowTheLogStart: what retention has taken is told, and never skipped or read from elsewhere.
func TestPositionBelowTheLogStart(t *testing.T) {
	t.Parallel()
	positionBelowTheLogStart(t, e2e.FakeBrokers(t))
}

func positionBelowTheLogStart(t *testing.T, b *e2e.Brokers) {
	b.Topic("t", 1)
	b.Produce("t", e2e.Times(10, "a")...)
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	j.Run(0)
	j.Holds("counts", "a,10")
	b.Produce("t", e2e.Times(10, "a")...)
	b.DeleteBelow("t", 15)
	before := j.Ranges()
	for range 2 { // the second start is as wise as the first
		j.Refused(4, "topic t partition 0", "wanted 10, available [15,20), 5 lost")
		j.Holds("counts", "a,10")
	}
	if after := j.Ranges(); !slices.Equal(before, after) {
		t.Errorf("the ledger was %q and is %q", before, after)
	}
	j.Lag(0, "10,20,5,0", "5 offsets after the position are gone")
	out, errs := j.Offsets(0, "reset", "--to", "earliest", "--yes", "--format", "csv")
	j.Tells(out, "lines,t,0,10,15,5,0,5 of them are gone")
	j.Tells(errs, "5 records would be skipped", "reset as txid 2")
	j.Holds("counts", "a,10")
	j.Run(0)
	j.Holds("counts", "a,15")
	if got, want := j.Ranges(), append(before, "2 t/0[10,15)", "3 t/0[15,20)"); !slices.Equal(got, want) {
		t.Errorf("the ledger is %q, want %q", got, want)
	}
	code, out, errs := j.Command("ledger")
	if code != 0 {
		t.Errorf("ledger: exit %d\n%s", code, errs)
	}
	j.Tells(out, "reset lines/t-0 10→15", "lines/t-0 [15,20)")
}

// TestOpenTransactionHoldsRecordsBack: a transaction that is open holds the records behind it back, and the status says so.
func TestOpenTransactionHoldsRecordsBack(t *testing.T) {
	t.Parallel()
	for name, how := range map[string]kgo.TransactionEndTry{"aborted": kgo.TryAbort, "committed": kgo.TryCommit} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			openTransaction(t, e2e.FakeBrokers(t), how)
		})
	}
}

func openTransaction(t *testing.T, b *e2e.Brokers, how kgo.TransactionEndTry) {
	b.Topic("t", 1)
	b.Produce("t", e2e.Times(5, "a")...)
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	stop := j.Start()
	j.AwaitNext(5)
	x := b.Begin("held-" + strconv.FormatBool(bool(how)))
	x.Produce("t", "a")
	b.Produce("t", e2e.Times(4, "a")...)
	j.Await("the transaction shows", func(st *server.Status) bool {
		p := st.Partitions[0]
		return p.Committed == 5 && p.End == 5 && p.LogEnd == 10 && p.Error == "" && st.Ready
	})
	code, out, errs := j.Command("status")
	if code != 0 {
		t.Errorf("status: exit %d\n%s", code, errs)
	}
	j.Tells(out, "held back by an open transaction: the log ends at 10", "\nready\n")
	time.Sleep(300 * time.Millisecond) // several fetches, none of which may pass on what is held
	j.Holds("counts", "a,5")
	x.End(how)
	want := "a,9"
	if how == kgo.TryCommit {
		want = "a,10"
	}
	j.AwaitNext(11) // the marker has an offset too
	j.Holds("counts", want)
	if code, log := stop(); code != 0 {
		t.Errorf("exit %d\n%s", code, log)
	}
	j.Run(0)
	j.Holds("counts", want)
}

// produceKeyed writes one record of topic t with a key, in a batch of its own.
func produceKeyed(b *e2e.Brokers, key string) {
	b.T.Helper()
	b.Send(&kgo.Record{Topic: "t", Key: []byte(key), Value: []byte("a")})
}

const limitTwo = "\nbatch: {max_records: 2}"

// TestCompactionGapsAreNotLoss: offsets that compaction has taken neither stop progress nor count as loss, nor do they count
// as records.
func TestCompactionGapsAreNotLoss(t *testing.T) {
	t.Parallel()
	gaps := strings.Replace(e2e.CountingTopic(""), "\n", limitTwo+"\n", 1)
	t.Run("from the beginning", func(t *testing.T) {
		t.Parallel()
		b := e2e.FakeBrokers(t)
		b.Topic("t", 1, "cleanup.policy", "compact")
		for key := range strings.FieldsSeq("a x x b x x x x d") {
			produceKeyed(b, key)
		}
		b.Fake.Compact() // leaves 0, 3, 7 and 8
		j := e2e.NewJob(t, b, gaps)
		stop := j.Start()
		j.Await("the end, without lag", func(st *server.Status) bool {
			return len(st.Partitions) == 1 && st.Partitions[0].Committed == 9 && st.Partitions[0].Lag == 0
		})
		if code, log := stop(); code != 0 {
			t.Errorf("exit %d\n%s", code, log)
		}
		j.Holds("counts", "a,4")
		j.CheckRanges(0, 9)
		entries := j.Ledger()
		if len(entries) != 2 || entries[0].Records != 2 || entries[1].Records != 2 {
			t.Errorf("ledger %+v, want two batches of two records", entries)
		}
	})
	t.Run("a position within a gap", func(t *testing.T) {
		t.Parallel()
		b := e2e.FakeBrokers(t)
		b.Topic("t", 1, "cleanup.policy", "compact")
		for key := range strings.FieldsSeq("a b c d") {
			produceKeyed(b, key)
		}
		j := e2e.NewJob(t, b, gaps)
		j.Run(0)
		j.CheckRanges(0, 4)
		for key := range strings.FieldsSeq("x x x x e") {
			produceKeyed(b, key)
		}
		b.Fake.Compact() // 4 to 6 are gone
		j.Run(0)
		j.Holds("counts", "a,6")
		j.CheckRanges(0, 9)
		if last := j.Ledger()[2]; len(j.Ledger()) != 3 || last.Records != 2 || last.Ranges[0].Start != 4 {
			t.Errorf("the last batch is %+v, want one of two records from offset 4", last)
		}
	})
}

// TestTruncatedLogIsDetected: a log that was cut back and written anew is noticed before anything of it is read.
func TestTruncatedLogIsDetected(t *testing.T) {
	t.Parallel()
	for _, running := range []bool{false, true} {
		t.Run(fmt.Sprintf("running %v", running), func(t *testing.T) {
			t.Parallel()
			d := e2e.NewDiskBrokers(t)
			b := d.Open()
			b.Topic("t", 1)
			lead := func(b *e2e.Brokers, node int32) {
				t.Helper()
				if err := b.Fake.MoveTopicPartition("t", 0, node); err != nil {
					t.Fatal(err)
				}
			}
			lead(b, 0)
			b.Produce("t", e2e.Times(11, "a")...)
			b.Fake.Close()
			replica := filepath.Join(t.TempDir(), "replica") // it lags behind by the two records that follow
			if err := os.CopyFS(replica, os.DirFS(d.Dir)); err != nil {
				t.Fatal(err)
			}

			b = d.Open()
			b.Produce("t", e2e.Times(2, "a")...)
			j := e2e.NewJob(t, b, e2e.CountingTopic(", group: off"))
			var p *e2e.Process
			if running {
				p = j.Spawn(j.RunArgs()...)
				j.AwaitNext(13)
			} else {
				j.Run(0)
			}
			b.Fake.Close()

			d.Dir = replica
			b = d.Open()
			lead(b, 1)
			b.Produce("t", e2e.Times(4, "b")...) // offsets 11 to 14
			j.Rewrite(b, e2e.CountingTopic(", group: off"))
			var errs string
			if running {
				if code := p.Exit(e2e.Patience); code != 4 {
					t.Fatalf("exit %d\n%s", code, p.Log.String())
				}
				errs = p.Log.String()
			} else {
				errs = j.Run(4)
			}
			j.Tells(errs, "the log of topic t partition 0 was truncated", "had 13", "leader epoch")
			j.Holds("counts", "a,13")
			j.CheckRanges(0, 13)
			j.Refused(4, "was truncated", "had 13")
			j.Holds("counts", "a,13")

			// The explicit choice: what was written anew counts, and what is gone isn't taken back.
			out, _ := j.Offsets(0, "reset", "--to", "11", "--yes", "--format", "csv")
			j.Tells(out, "lines,t,0,13,11,0,2,")
			j.Run(0)
			j.Holds("counts", "a,13", "b,4")
			j.Run(0)
			j.Holds("counts", "a,13", "b,4")
		})
	}
}

// TestAttemptsWithManyInFlight: a batch that fails while others are in flight behind it keeps its txid, and theirs
// follow without a gap.
func TestAttemptsWithManyInFlight(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t, kfake.SeedTopics(1, "t"))
	values, sum := make([]string, 1000), 0
	for i := range values {
		values[i] = strconv.Itoa(i)
		sum += i
	}
	b.Produce("t", values...)
	var failed atomic.Int32
	p := engine.New("sums", engine.WithBatching(engine.Batching{MaxPending: 8, MaxRecords: 10, RetryMin: time.Millisecond}))
	numbers := engine.TryMap(engine.From(p, "numbers", kafka.New(b.Addrs...).Topics("t"), codec.String()),
		func(bt *engine.Batch, s string) (int64, error) {
			if bt.Txid() == 3 && s == "25" && failed.Add(1) <= 2 {
				return 0, engine.Transient(errors.New("not now"))
			}
			return strconv.ParseInt(s, 10, 64)
		})
	engine.Aggregate(engine.GroupBy(numbers, func(int64) string { return "all" }, "key"), "sums", agg.SumOf("sum", func(n int64) int64 { return n }))
	j := e2e.GoJob(t, p)
	log := j.Run(0)
	j.Holds("sums", fmt.Sprintf("all,%d", sum))
	var want []string
	for i := range 100 {
		want = append(want, fmt.Sprintf("%d t/0[%d,%d)", i+1, 10*i, 10*i+10))
	}
	if got := j.Ranges(); !slices.Equal(got, want) {
		t.Errorf("ledger %q", got)
	}
	for _, e := range j.Ledger() {
		switch {
		case e.Txid == 3 && e.Attempts != 3:
			t.Errorf("txid 3 has %d attempts, want 3", e.Attempts)
		case e.Txid < 3 && e.Attempts != 1:
			t.Errorf("txid %d has %d attempts, want 1", e.Txid, e.Attempts)
		}
	}
	if n := strings.Count(log, "not now"); n < 2 {
		t.Errorf("two failures are logged %d times\n%s", n, log)
	}
	if failed.Load() != 3 {
		t.Errorf("the step met txid 3 %d times, want 3", failed.Load())
	}
}

// TestTopicTakenOffTheList: a topic that is no longer listed is not read, keeps its position and is named.
func TestTopicTakenOffTheList(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t, kfake.SeedTopics(1, "a", "b"))
	text := func(topics string) string { return strings.Replace(e2e.CountingTopic(""), "[t]", topics, 1) }
	j := e2e.NewJob(t, b, text("[a, b]"))
	both := func(n int) {
		t.Helper()
		b.Produce("a", e2e.Times(n, "x")...)
		b.Produce("b", e2e.Times(n, "x")...)
	}
	both(4)
	j.Run(0)
	j.Holds("counts", "x,8")
	both(2)
	j.Rewrite(b, text("[b]"))
	log := j.Run(0)
	j.Holds("counts", "x,10")
	named := false
	for l := range strings.Lines(log) {
		named = named || strings.Contains(l, "[WARN]") && strings.Contains(l, "saved position") && strings.Contains(l, "topic=a")
	}
	if !named {
		t.Errorf("no warning that topic a has a saved position and isn't listed\n%s", log)
	}
	j.Rewrite(b, text("[a, b]"))
	j.Run(0)
	j.Holds("counts", "x,12")
	j.CheckRanges(0, 6)
}

// TestMissingTopicIsNotCreated: a misspelt topic is an error, and isn't made by asking for it.
func TestMissingTopicIsNotCreated(t *testing.T) {
	t.Parallel()
	missingTopic(t, e2e.FakeBrokers(t, kfake.SeedTopics(1, "lines"), kfake.AllowAutoTopicCreation()))
}

func missingTopic(t *testing.T, b *e2e.Brokers) {
	j := e2e.NewJob(t, b, strings.Replace(e2e.CountingTopic(""), "[t]", "[lins]", 1))
	if code, _, errs := j.Command("validate"); code != 0 {
		t.Fatalf("validate: exit %d\n%s", code, errs)
	}
	j.Refused(2, `topic "lins" does not exist`, "did you mean lines?")
	topics, err := b.Admin.ListTopics(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	if topics.Has("lins") {
		t.Error("the topic was made by asking for it")
	}
	if _, err := os.Stat(filepath.Join(j.Store(), "tridentd.sock")); !os.IsNotExist(err) {
		t.Errorf("something is left running: %v", err)
	}
}
