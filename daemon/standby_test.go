package daemon_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestHotStandbyAnswersAndTakesOver(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	leader := e2e.NewJob(t, b, e2e.WordsOnKafka)
	standby := leader.Replica()
	stopLeader := leader.Start()
	leader.AwaitRole("leader", 0)
	stopStandby := standby.Start("--standby")
	standby.AwaitRole("standby", 0)

	b.Produce("t", "a", "b", "a")
	leader.AwaitNext(3)
	standby.Holds("counts", "a,2", "b,1") // the command waits for the standby to catch up
	txid := leader.CommittedTxid()
	var saved e2e.LockedBuffer
	create := []string{"savepoint", "create", standby.File, "--data", standby.Data}
	if code := daemon.Execute(t.Context(), create, &saved, &saved); code != 0 {
		t.Errorf("savepoint create: exit %d\n%s", code, saved.String())
	}
	standby.Tells(saved.String(), fmt.Sprintf("txid-%012d", txid))
	out, errs := standby.Offsets(0, "export", "--to", "group:next")
	standby.Tells(out+errs, fmt.Sprintf("txid %d", txid))
	_, errs = standby.Offsets(2, "reset", "--to", "earliest", "--yes")
	standby.Tells(errs, "a standby is using")

	stopLeader()
	b.Produce("t", "a")
	standby.AwaitNext(4)
	standby.Holds("counts", "a,3", "b,1")
	code, log := stopStandby()
	if code != 0 || strings.Count(log, "is made from the journal") != 1 {
		t.Errorf("exit %d, want 0 and one load of the image\n%s", code, log)
	}
	leader.Holds("counts", "a,3", "b,1")
}

// unelectable returns e2e.WordsOnKafka for a process that cannot lead: the brokers turn down members with its session timeout.
func unelectable(b *e2e.Brokers) *e2e.Job {
	b.Fake.ControlKey(kmsg.JoinGroup.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		b.Fake.KeepControl()
		if req.(*kmsg.JoinGroupRequest).SessionTimeoutMillis != 59_000 {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.JoinGroupResponse)
		resp.ErrorCode = kerr.GroupMaxSizeReached.Code
		return resp, nil, true
	})
	return e2e.NewJob(b.T, b, strings.Replace(e2e.WordsOnKafka, "60s", "59s", 1))
}

func TestFollowerLeavesTheDirectoryToTheLeader(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	j := e2e.NewJob(t, b, e2e.WordsOnKafka)
	b.Produce("t", "a")
	j.Replica().Run(0)

	follower := unelectable(b)
	follower.Data = j.Data
	stop := follower.Start("--standby")
	follower.AwaitRole("standby", 1)

	b.Produce("t", "a")
	j.Run(0)
	follower.Holds("counts", "a,2")
	if code, log := stop(); code != 0 || !strings.Contains(log, "the data directory is shared") {
		t.Errorf("exit %d\n%s", code, log)
	}
}

func TestStandbyStopsWhenTheLeaderMigrates(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a", "b")
	j := e2e.NewJob(t, b, e2e.WordsOnKafka)
	j.Run(0)
	old := unelectable(b).Pod()
	old.AwaitRows("a,1", "b,1")
	b.Produce("t", "c")
	j.Run(0)
	old.AwaitRows("a,1", "b,1", "c,1") // it has compared its pipeline by now

	j.Add("migration: {name: again, rebuild: counts}") // the definition stays the same, as when a function in Go changes
	j.Run(0)
	old.AwaitStop(batch.CodePlanChanged)
	old.AwaitRows("a,1", "b,1", "c,1")
}
