//go:build realzk

package zookeeper_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/connect/zookeeper"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

func TestStandbyThatCannotTakeOverIsRefusedWhileTheLeaderRuns(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, e2e.CountingFile(fmt.Sprintf(
		"zookeeper: {servers: %q, chroot: /standby-%d, role: lock, session_timeout: 40s, update_interval: 100ms}",
		testenv.ZooKeeper(t).Addr, time.Now().UnixNano())))
	j.Put("in.txt", "a\n")
	j.Run(0)
	stale, empty := *j, *j
	stale.Data, empty.Data = j.CopyOfData(), t.TempDir()
	j.AppendLine("b")
	stopLeader := j.Start()
	j.AwaitNext(2)

	for code, own := range map[batch.Code]*e2e.Job{batch.CodeStoreMissing: &empty, batch.CodeRecordAhead: &stale} {
		p := own.Spawn(own.RunArgs("--standby")...)
		stop := own.AdviceIn(code, p.Exit(e2e.Patience), p.Log.String())
		stop.Says("can never take over", "pass the leader's directory with --data")
		if strings.Contains(stop.Log, "committed txid") {
			t.Errorf("a txid is reported for a store that was never opened:\n%s", stop.Log)
		}
	}

	standby := j.Spawn(j.RunArgs("--standby")...)
	j.Eventually(func() bool { return strings.Contains(standby.Log.String(), "standby: the lock is held: ") })
	if exit, log := stopLeader(); exit != 0 {
		t.Fatalf("the leader: exit %d\n%s", exit, log)
	}
	j.AppendLine("b")
	j.Await("the takeover", func(st *server.Status) bool {
		return st.PID == standby.Cmd.Process.Pid && e2e.CommittedOffsets(*st) == 3
	})
	j.Holds("counts", "a,1", "b,2")
}

func TestStandbyTakesTheSocketFromALeaderThatStaysUp(t *testing.T) {
	t.Parallel()
	b, z := e2e.FakeBrokers(t), testenv.ZooKeeper(t)
	b.Topic("t", 1)
	b.Produce("t", "a", "a", "b")
	keeper := zookeeper.New(z.Servers()...).Chroot(z.Chroot(t, "socket")).Lock()
	persisting := func(result error) *e2e.Job {
		p := engine.New("persisting", engine.KeptBy(keeper.Timeouts(40*time.Second, e2e.Patience, e2e.Patience)))
		values := engine.From(p, "lines", kafka.New(b.Addrs...).Topics("t"), codec.String())
		engine.Aggregate(engine.GroupBy(values, e2e.Unchanged[string], "value"), "counts", agg.Count[string]("n"))
		engine.PartitionPersist(values, "unused", func(*engine.Batch, []string, *engine.KV[string, int64]) error {
			return result
		})
		return e2e.GoJob(t, p)
	}
	leader, standby := persisting(errors.New("a bug")), persisting(nil)
	standby.Data = leader.Data

	stopLeader := leader.Start("--on-stop", "hold")
	leader.Await("the failure", func(st *server.Status) bool { return st.Failing })
	standby.Start("--standby")
	standby.AwaitNext(3)
	if exit, log := stopLeader(); exit != 4 {
		t.Fatalf("the leader: exit %d\n%s", exit, log)
	}
	standby.Holds("counts", "a,2", "b,1")
}

func TestStandbyOnTheLeadersDirectoryComparesItsPipeline(t *testing.T) {
	t.Parallel()
	z := testenv.ZooKeeper(t)
	j := e2e.NewJob(t, nil, e2e.CountingFile(fmt.Sprintf(
		"zookeeper: {servers: %q, chroot: /compares-%d, role: lock, session_timeout: 40s}", z.Addr, time.Now().UnixNano())))
	j.Put("in.txt", "a\nb\n")
	stopLeader := j.Start()
	j.AwaitNext(2)
	j.Replace("steps:", "steps:\n      - filter: value != \"a\"")
	stop := j.FailsWith(batch.CodePlanChanged, j.RunArgs("--standby")...)

	j.Add(stop.Declaration())
	next := j.Pod()
	next.AwaitReady()
	stopLeader()
	next.AwaitRows("b,1")
}

func TestAStaleStoreIsNotMigrated(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, e2e.CountingFile(fmt.Sprintf(
		"zookeeper: {servers: %q, chroot: /stale-%d}", testenv.ZooKeeper(t).Addr, time.Now().UnixNano())))
	j.Put("in.txt", "a\n")
	j.Run(0)
	stale := *j
	stale.Data = j.CopyOfData()
	j.AppendLine("b")
	j.Run(0)
	j.Add("migration: {name: again, rebuild: counts}")
	stale.HaltsWith(batch.CodeRecordAhead)
	if did := stale.Migrations(); did != nil {
		t.Errorf("the stale store has applied %q", did)
	}
	j.ResumesWith("a,1", "b,1")
}
