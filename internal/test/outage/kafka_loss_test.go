//go:build realkafka

package outage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const kafkaSlots = "tridentd.cluster.slots-3"

func init() {
	table["kafka/lost-writes/source"] = func(t *testing.T) {
		newKafkaCell(t).loseWrites(map[string]string{"single": "events", "journal": "events", "cluster": "events"})
	}
	table["kafka/lost-writes/own-topics"] = func(t *testing.T) {
		newKafkaCell(t).loseWrites(map[string]string{
			"single": "single-dead", "journal": "tridentd.journal.journal", "cluster": kafkaSlots,
		})
	}
}

// loseWrites removes acknowledged records from one topic of each pipeline, by an unclean election. Each pipeline must
// stop and name its topic.
func (k *kafkaCell) loseWrites(topics map[string]string) {
	const ahead, behind = 1, 2
	for _, topic := range topics {
		await(k.t, "the reassignment of "+topic, k.weakened(topic, ahead, behind))
	}
	k.avoid(behind)
	k.server.Stop(k.t, behind)
	k.requireRecovery("only one replica is left")
	k.server.Kill(k.t, ahead)
	k.server.Start(k.t, behind)
	k.avoid(ahead)
	for _, topic := range topics {
		await(k.t, "the election in "+topic, k.ledBy(topic, behind))
	}
	for _, p := range k.pipelines {
		await(k.t, p.name+" to report the loss", func(context.Context) error {
			report, err := p.lossReport(topics[p.name])
			if err == nil {
				k.t.Logf("%s: %s", p.name, report)
			}
			return err
		})
		for _, process := range p.processes {
			if strings.Contains(process.Output(), "local database, which is rebuilt") {
				k.t.Errorf("%s has replaced a local database with what is left of its journal", p.name)
			}
		}
	}
	k.server.Kill(k.t)
}

// weakened returns a check that puts a topic on the given brokers, and lets one of them acknowledge writes alone.
func (k *kafkaCell) weakened(topic string, replicas ...int32) check {
	settings := []kadm.AlterConfig{{Name: "min.insync.replicas", Value: new("1")}}
	return func(ctx context.Context) error {
		return k.withClient(ctx, func(client *kgo.Client) error {
			admin := kadm.NewClient(client)
			altered, err := admin.AlterTopicConfigs(ctx, settings, topic)
			if err != nil {
				return err
			}
			details, err := admin.ListTopics(ctx, topic)
			if err := errors.Join(err, altered[0].Err, details.Error()); err != nil {
				return err
			}
			var moves kadm.AlterPartitionAssignmentsReq
			details.EachPartition(func(p kadm.PartitionDetail) {
				if !slices.Equal(p.Replicas, replicas) {
					moves.Assign(topic, p.Partition, replicas)
				}
			})
			if len(moves) == 0 {
				return nil
			}
			_, err = admin.AlterPartitionAssignments(ctx, moves)
			return errors.Join(err, fmt.Errorf("%v have not moved yet", moves))
		})
	}
}

// ledBy returns a check that a broker leads all partitions of a topic. It forces an unclean election, as an operator
// would, because a journal refuses a topic that allows them automatically.
func (k *kafkaCell) ledBy(topic string, node int32) check {
	return func(ctx context.Context) error {
		return k.withClient(ctx, func(client *kgo.Client) error {
			admin := kadm.NewClient(client)
			details, err := admin.ListTopics(ctx, topic)
			if err != nil {
				return err
			}
			details.EachPartition(func(p kadm.PartitionDetail) {
				if p.Leader != node {
					err = fmt.Errorf("a partition is %+v", p)
				}
			})
			_, electing := admin.ElectLeaders(ctx, kadm.ElectLiveReplica, details.TopicsSet())
			return errors.Join(err, electing, details.Error())
		})
	}
}

// lossReport returns the line in which a process that has failed says that a topic was truncated.
func (p *kafkaPipeline) lossReport(topic string) (string, error) {
	for _, candidate := range p.processes {
		select {
		case <-candidate.Exited:
		default:
			continue
		}
		for line := range strings.Lines(candidate.Output()) {
			// If new input has already replaced the lost records, a batch that reads them again finds other ones.
			truncated := strings.Contains(line, topic) &&
				(strings.Contains(line, "truncated") || strings.Contains(line, "cannot be re-read"))
			// A worker without a newer copy of a slot finds the loss by comparing the slot with the ledger.
			behindLedger := topic == kafkaSlots && strings.Contains(line, "the slots' topic was deleted or has lost writes")
			if !candidate.Cmd.ProcessState.Success() && (truncated || behindLedger) {
				return line, nil
			}
		}
	}
	return "", fmt.Errorf("no process has stopped because %s was truncated", topic)
}
