//go:build realkafka

package remedies

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// mirrorSettings are those of docs/guide/moving-kafka.md, for single brokers and with short intervals.
const mirrorSettings = `clusters = old, new
old.bootstrap.servers = %s
new.bootstrap.servers = %s
old->new.enabled = true
old->new.topics = t, copied, dead
old->new.groups = tridentd-p, tridentd-unplanned
old->new.sync.group.offsets.enabled = true
old.consumer.isolation.level = read_committed
replication.policy.class = org.apache.kafka.connect.mirror.IdentityReplicationPolicy
offset.lag.max = 0
emit.heartbeats.enabled = false
emit.checkpoints.interval.seconds = 1
sync.group.offsets.interval.seconds = 1
sync.topic.acls.enabled = false
offset.flush.interval.ms = 1000
replication.factor = 1
checkpoints.topic.replication.factor = 1
heartbeats.topic.replication.factor = 1
offset-syncs.topic.replication.factor = 1
offset.storage.replication.factor = 1
offset.storage.partitions = 1
status.storage.replication.factor = 1
config.storage.replication.factor = 1
`

// mirrorUntil runs MirrorMaker 2 from the project's cluster to another, until done holds.
func (p kafkaProject) mirrorUntil(to string, done func() bool) {
	p.write("mm2.properties", fmt.Sprintf(mirrorSettings, p.broker, to))
	ctx, stop := context.WithTimeout(p.t.Context(), 10*time.Minute)
	defer stop()
	var log buffer
	cmd := exec.CommandContext(ctx, "../../../scripts/servers/mirrormaker.sh", "run", p.path("mm2.properties"))
	cmd.Stdout, cmd.Stderr = &log, &log
	exited := make(chan error, 1)
	go func() { exited <- cmd.Run() }()
	for !done() {
		select {
		case err := <-exited:
			p.t.Fatalf("MirrorMaker has ended: %v\n%s", err, &log)
		case <-time.After(time.Second):
		}
	}
	stop()
	<-exited
}

func TestMovingWithMirrorMaker(t *testing.T) {
	if !testenv.Full() {
		t.Skip("two clusters and MirrorMaker 2 run only with " + testenv.FullVar + "=1")
	}
	from := testenv.OwnKafka(t)
	to := testenv.OwnKafka(t)
	for _, topic := range allTopics {
		from.TopicNamed(t, topic, 1, nil)
		to.TopicNamed(t, topic, 1, nil)
	}
	p := countingAt(t, from.Addr, fromTopic, sinksInKafka+"SET ledger.kafka.lease = '10s';")
	unplanned := countingAt(t, from.Addr, fromTopic,
		"SET pipeline = 'unplanned'; SET on_bad_record = 'skip'; SET ledger.kafka.lease = '10s';")
	p.produce("t", "aaaaa"+strings.Repeat("b", 20))
	unplanned.continuesWith("a,5 b,20")
	p.produce("t", badEvent+"cc")
	p.continuesWith("a,5 b,20 c,2")
	p.subcommand("savepoint create", "--name", "s").succeeds()

	t.Log("the first records expire, so the mirror's offsets differ")
	var start kadm.Offsets
	start.AddOffset("t", 0, 5, -1)
	_, err := kadm.NewClient(p.client()).DeleteRecords(t.Context(), start)
	p.check(err)
	mirror := kafkaProject{p.project, to.Addr}
	admin := kadm.NewClient(mirror.client())
	translated := func(group string) int64 {
		offsets, _ := admin.FetchOffsets(t.Context(), group) // the coordinator may not exist yet
		return offsets["t"][0].At
	}
	p.mirrorUntil(to.Addr, func() bool {
		return translated("tridentd-p") > 0 && translated("tridentd-unplanned") > 0 &&
			len(mirror.records("t")) == 23 && len(mirror.records("copied")) == 27 && len(mirror.records("dead")) == 1
	})
	from.Stop(t)

	t.Log("a pipeline that has caught up moves exactly, with its sinks and its journal")
	p = p.movedTo(to.Addr)
	p.subcommand("savepoint restore", "s", "--replace", "--any-sinks").succeeds()
	p.subcommand("offsets reset", "--to", "latest", "--yes").succeeds()
	p.subcommand("sinks reset", "--yes").succeeds()
	p.remove("data")
	p.produce("t", "d"+badEvent)
	p.continuesWith("a,5 b,20 c,2 d,1")
	p.latestHolds("a,5 b,20 c,2 d,1")
	p.topicHas("copied", 28)
	p.topicHas("dead", 2)

	t.Log("one that has not loses nothing, and repeats as many records as the translation lags")
	lag := 20 - translated("tridentd-unplanned")
	unplanned = unplanned.movedTo(to.Addr)
	unplanned.write("data/unplanned/SEED", "")
	unplanned.run().fails(batch.CodeTopicChanged)
	unplanned.subcommand("offsets reset", "--to", "group:tridentd-unplanned", "--yes").succeeds()
	unplanned.continuesWith(fmt.Sprintf("a,5 b,%d c,2 d,1", 20+lag))
}
