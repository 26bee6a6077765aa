//go:build realkafka

package kafka_test

import (
	"context"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// ownKafka is a broker of the test's own: its topics have the names that the cases give them.
func ownKafka(t *testing.T, opts ...testenv.Option) (*testenv.KafkaServer, *e2e.Brokers) {
	t.Helper()
	k := testenv.OwnKafka(t, opts...)
	return k, e2e.ConnectBrokers(t, k.Brokers())
}

// TestCasesOnKafka runs cases whose outcome hangs on the broker against a real one, which makes topics by itself.
func TestCasesOnKafka(t *testing.T) {
	t.Parallel()
	k, _ := ownKafka(t, testenv.Set("auto.create.topics.enable", "true"))
	for _, c := range []struct {
		name string
		run  func(*testing.T, *e2e.Brokers)
	}{
		{"position below the log start", positionBelowTheLogStart},
		{"retried records are deleted", retriedRecordsAreDeleted},
		{"replay of deleted records", deletedRecords},
		{"compacted table", compactedTable},
		{"aborted transaction", func(t *testing.T, b *e2e.Brokers) { openTransaction(t, b, kgo.TryAbort) }},
		{"committed transaction", func(t *testing.T, b *e2e.Brokers) { openTransaction(t, b, kgo.TryCommit) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := e2e.ConnectBrokers(t, k.Brokers())
			c.run(t, b)
			b.Drop("t")
			if _, err := b.Admin.DeleteGroups(context.Background(), "tridentd-counting"); err != nil {
				t.Fatal(err)
			}
		})
	}
	t.Run("missing topic", func(t *testing.T) {
		b := e2e.ConnectBrokers(t, k.Brokers())
		b.Topic("lines", 1)
		missingTopic(t, b)
	})
}

// TestHungBroker: connections stay open and nothing answers. A stop, lag and offsets end in time all the same.
func TestHungBroker(t *testing.T) {
	t.Parallel()
	k, b := ownKafka(t)
	b.Topic("t", 1)
	b.Produce("t", e2e.Times(10, "a")...)
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	p := j.Spawn(j.RunArgs()...)
	j.AwaitNext(10)
	stopHung := func(signals int) {
		t.Helper()
		k.Pause(t)
		began := time.Now()
		for range signals {
			_ = p.Cmd.Process.Signal(syscall.SIGTERM) // the second may come too late
			time.Sleep(50 * time.Millisecond)
		}
		code := p.Exit(2 * e2e.StopLimit)
		took := time.Since(began)
		k.Resume(t)
		if took > e2e.StopLimit || code != 0 && !(signals > 1 && (code == 1 || code == -1)) {
			t.Errorf("exit %d after %s\n%s", code, took, p.Log.String())
		}
	}
	stopHung(1)

	b.Produce("t", e2e.Times(5, "a")...)
	p = j.Spawn(j.RunArgs()...)
	j.AwaitNext(15)
	stopHung(2)

	b.Produce("t", e2e.Times(5, "a")...)
	log := j.Run(0)
	if strings.Contains(log, "[ERROR]") {
		t.Errorf("errors after the broker came back:\n%s", log)
	}
	j.Holds("counts", "a,20")
	j.CheckRanges(0, 20)

	b.Drop("t")
	b.Forget(ownGroup)
	lagOfDeadBroker(t, e2e.ConnectBrokers(t, k.Brokers()), func() { k.Pause(t) })
	k.Resume(t)
}

// TestPartitionWithoutALeader: at a restart one of three brokers is away, and with it the only replica of a partition.
// Its position is kept, a bounded run isn't done without it, and it goes on by itself when the broker is back.
func TestPartitionWithoutALeader(t *testing.T) {
	t.Parallel()
	k, b := ownKafka(t, testenv.Brokers(3))
	createAssignedTopic(b, "t", [][]int32{{1}, {2}, {3}})
	for p := range int32(3) {
		sendTo(b, p, 10)
	}
	j := e2e.NewJob(t, b, e2e.CountingTopic(""))
	j.Run(0)
	j.Lag(0, "10,10,0,0 10,10,0,0 10,10,0,0")

	k.Kill(t, 2)
	if code, out, errs := j.Command("lag", "--format", "csv"); code != 1 || strings.Count(out, ",10,10,0,0,") != 2 {
		t.Errorf("lag: exit %d, want 1 and the figures of two partitions\n%s%s", code, out, errs)
	}
	sendTo(b, 0, 5)
	sendTo(b, 2, 5)
	p := j.Spawn(j.RunArgs("--until", "caught-up")...)
	done := func(st *server.Status) (next [3]int64, errs int) {
		for _, p := range st.Partitions {
			next[p.Partition] = p.Committed
			if p.Error != "" {
				errs++
			}
		}
		return next, errs
	}
	j.Await("the partitions that are led, and what keeps the other", func(st *server.Status) bool {
		next, errs := done(st)
		return next == [3]int64{15, 10, 15} && errs == 1 && !st.Ready
	})
	var stdout, stderr e2e.LockedBuffer
	code := daemon.Execute(t.Context(), []string{"offsets", "show", j.File, "--data", j.Data, "--format", "csv"}, &stdout, &stderr)
	if !strings.Contains(stdout.String(), "lines,t,1,10,") {
		t.Errorf("offsets show: exit %d, partition 1 isn't at 10\n%s%s", code, stdout.String(), stderr.String())
	}
	select {
	case <-p.Done:
		t.Fatalf("a bounded run is done without a partition\n%s", p.Log.String())
	case <-time.After(2 * time.Second):
	}
	k.Start(t, 2)
	sendTo(b, 1, 5)
	if code := p.Exit(e2e.Patience); code != 0 { // it is at the end that it had aimed at
		t.Errorf("exit %d\n%s", code, p.Log.String())
	}
	j.Run(0) // what came behind the end that the bounded run aimed at
	j.Holds("counts", "a,45")
}

// createAssignedTopic makes a topic with its replicas on the brokers given, by partition.
func createAssignedTopic(b *e2e.Brokers, topic string, replicas [][]int32) {
	b.T.Helper()
	req := kmsg.NewPtrCreateTopicsRequest()
	rt := kmsg.NewCreateTopicsRequestTopic()
	rt.Topic, rt.NumPartitions, rt.ReplicationFactor = topic, -1, -1
	for i, r := range replicas {
		a := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
		a.Partition, a.Replicas = int32(i), r
		rt.ReplicaAssignment = append(rt.ReplicaAssignment, a)
	}
	req.Topics = append(req.Topics, rt)
	resp, err := req.RequestWith(b.T.Context(), b.Client)
	if err == nil {
		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	if err != nil {
		b.T.Fatalf("topic %s: %v", topic, err)
	}
	testenv.AwaitTopic(b.T, b.Client, topic)
}
