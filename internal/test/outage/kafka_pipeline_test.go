//go:build realkafka

package outage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/server"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate/kafkagroup"
)

// kafkaFile leaves all timeouts, leases and backoffs at their defaults.
const kafkaFile = `pipeline: NAME
connections: {kafka: {brokers: ["BROKERS"]}}
batch: {interval: 2s}
on_bad_record: dead_letter
dead_letters: {kafka: {topic: NAME-dead}, limit: {count: 1000000, share: 100%}}
sources:
  events:
    kafka: {topics: [events]}
    decode: json
    types: {part: int, seq: int}
streams:
  totals:
    from: events
    steps:
      - group_by: [part]
      - aggregate: {n: count(), total: sum(seq)}
sinks:
  out: {from: events, kafka: {topic: NAME-out}, fields: [part, seq]}
`

// kafkaPipeline is a pipeline with its processes and its output.
type kafkaPipeline struct {
	cell       *kafkaCell
	name       string
	processes  []*process
	sink, dead *kafkaOutput
}

func (k *kafkaCell) startPipeline(name string, processes int, settings string, flags ...string) *kafkaPipeline {
	p := &kafkaPipeline{
		cell: k, name: name, sink: k.startOutput(name+"-out", kafkaGood), dead: k.startOutput(name+"-dead", kafkaBad),
	}
	file := filepath.Join(k.t.TempDir(), "pipeline.yaml")
	text := strings.NewReplacer("NAME", name, "BROKERS", k.server.Addr).Replace(kafkaFile) + settings
	must(k.t, os.WriteFile(file, []byte(text), 0o644))
	for range processes {
		p.processes = append(p.processes, start(k.t, name, file, flags...))
	}
	return p
}

// leader returns the process that commits the batches. The others must be running too.
func (p *kafkaPipeline) leader(t *testing.T) (leader *process) {
	t.Helper()
	await(t, "the leader of "+p.name, func(ctx context.Context) error {
		found := errors.New("there is none")
		for _, candidate := range p.processes {
			st, err := candidate.status(ctx)
			if err != nil {
				return err
			}
			if st.Role == "leader" || len(p.processes) == 1 {
				leader, found = candidate, nil
			}
		}
		return found
	})
	return leader
}

// crashLeader kills the leader, if there is a process that can take over.
func (p *kafkaPipeline) crashLeader(t *testing.T) {
	if len(p.processes) == 1 {
		return
	}
	leader := p.leader(t)
	leader.Kill()
	p.processes = slices.DeleteFunc(p.processes, func(other *process) bool { return other == leader })
}

// uses returns checks that a round of the input has reached each destination. The group follows the commit, so it also
// shows that the source, the journal and the cluster's transport work.
func (p *kafkaPipeline) uses(round int64) map[string]check {
	return map[string]check{
		p.name + ": sink":         p.sink.holds(round + 1),
		p.name + ": dead letters": p.dead.holds(round + 1),
		p.name + ": group":        p.groupIs(func(offset int64) bool { return offset > round*kafkaRecordsPerRound }),
	}
}

// groupIs returns a check of the consumer group's offset in each partition.
func (p *kafkaPipeline) groupIs(wanted func(offset int64) bool) check {
	return func(ctx context.Context) error {
		return p.cell.withClient(ctx, func(client *kgo.Client) error {
			offsets, err := kadm.NewClient(client).FetchOffsets(ctx, kafkagroup.DefaultGroup(p.name))
			if err != nil {
				return err
			}
			for partition := range int32(kafkaBrokers) {
				if o, _ := offsets.Lookup("events", partition); !wanted(o.At) {
					return fmt.Errorf("partition %d is at offset %d", partition, o.At)
				}
			}
			return nil
		})
	}
}

// requireExact compares all results with the input, and requires that status no longer names a broker.
func (p *kafkaPipeline) requireExact(t *testing.T, rounds int64) {
	t.Helper()
	await(t, "the group of "+p.name, p.groupIs(func(offset int64) bool { return offset == rounds*kafkaRecordsPerRound }))
	p.sink.requireExact(t, rounds)
	p.dead.requireExact(t, rounds)

	leader := p.leader(t)
	got, want := kafkaTotals{}, kafkaTotals{}
	for partition := range int64(kafkaBrokers) {
		want[partition] = [2]int64{rounds, rounds * (rounds - 1) / 2}
	}
	must(t, leader.call(func(client *server.Client) error { return client.Query(t.Context(), "totals", nil, got) }))
	if !maps.Equal(got, want) {
		t.Errorf("the totals of %s are %v, want %v", p.name, got, want)
	}
	await(t, "the end of the warning", func(ctx context.Context) error {
		st, err := leader.status(ctx)
		for _, addr := range p.cell.server.Brokers() {
			if strings.Contains(strings.Join(st.Warnings, "\n"), addr) {
				return fmt.Errorf("%s warns: %q", p.name, st.Warnings)
			}
		}
		return err
	})
}

// kafkaTotals receives the rows of the state totals: the count and the sum of each partition.
type kafkaTotals map[int64][2]int64

func (kafkaTotals) Begin(batch.Txid, []state.Column) error { return nil }

func (k kafkaTotals) Row(v []value.Value) error {
	k[v[0].Int()] = [2]int64{v[1].Int(), v[2].Int()}
	return nil
}
