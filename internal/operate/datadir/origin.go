package datadir

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/client/storm"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Origin is where an import takes its positions from: FromZooKeeper, FromGroup, FromFile or FromStart.
type Origin interface {
	// String describes the origin without secrets. The ledger stores the text.
	String() string
	// read returns the positions for some sources of the named pipeline.
	read(ctx context.Context, pipeline string, sources []*plan.Source) (*storm.Left, error)
}

// FromStart imports no positions: every source starts where its settings say.
type FromStart struct{}

func (FromStart) String() string { return "start" }

func (FromStart) read(context.Context, string, []*plan.Source) (*storm.Left, error) {
	return &storm.Left{}, nil
}

// FromFile imports positions from a JSON or CSV file.
type FromFile struct{ Path string }

func (o FromFile) String() string { return "file " + o.Path }

func (o FromFile) read(context.Context, string, []*plan.Source) (*storm.Left, error) {
	f, err := os.Open(o.Path)
	if err != nil {
		return nil, cmdline.UsageErrorf("--path: %w", err)
	}
	defer f.Close() //nolint:errcheck // it was only read
	return storm.ReadFile(o.Path, f)
}

// ZooKeeper is a session with an ensemble.
type ZooKeeper interface {
	storm.Nodes
	Close(ctx context.Context) error
}

// FromZooKeeper imports the positions that the spouts of a Storm topology stored in ZooKeeper.
type FromZooKeeper struct {
	Servers []string
	Connect func() (ZooKeeper, error) // opens a session with Servers
	Trident bool                      // Trident spouts, as opposed to storm-kafka's KafkaSpout
	Root    string                    // the parent of the spouts' nodes, including any chroot
	IDs     []string                  // exactly one unless Trident is set
}

func (o FromZooKeeper) String() string {
	kind := "storm-zk"
	if o.Trident {
		kind = "trident-zk"
	}
	return fmt.Sprintf("%s %s%s %s", kind, strings.Join(o.Servers, ","), o.Root, strings.Join(o.IDs, ","))
}

func (o FromZooKeeper) read(ctx context.Context, _ string, _ []*plan.Source) (left *storm.Left, err error) {
	zk, err := o.Connect()
	if err != nil {
		return nil, err
	}
	defer func() {
		closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		err = errors.Join(err, zk.Close(closing))
	}()
	if o.Trident {
		return storm.ReadTrident(ctx, zk, o.Root, o.IDs...)
	}
	return storm.ReadSpout(ctx, zk, o.Root, o.IDs[0])
}

// FromGroup imports the offsets of a consumer group in the clusters of the Kafka sources.
type FromGroup struct {
	Group string
	Storm bool // storm-kafka-client's KafkaSpout committed the offsets
}

func (o FromGroup) String() string {
	if o.Storm {
		return "storm-client " + o.Group
	}
	return "kafka-group " + o.Group
}

func (o FromGroup) read(ctx context.Context, pipeline string, sources []*plan.Source) (*storm.Left, error) {
	left := &storm.Left{}
	seen := map[topicPartition]bool{} // match reports two sources of one topic
	var errs []error
	kafka := false
	for _, s := range sources {
		if s.Exporter == nil {
			continue
		}
		kafka = true
		commits, err := readMirror(ctx, func() (txstate.Mirror, error) { return s.Exporter(quiet(), o.Group) })
		if err != nil {
			return nil, err
		}
		for _, c := range commits {
			at := topicPartition{c.Topic, c.Number}
			if seen[at] {
				continue
			}
			seen[at] = true
			if p, err := o.position(&c); err != nil {
				errs = append(errs, err)
			} else {
				left.Positions = append(left.Positions, p)
			}
		}
	}
	switch {
	case !kafka:
		return nil, errNoKafka(pipeline)
	case len(errs) > 0:
		return nil, few(errs)
	case len(left.Positions) == 0:
		return nil, cmdline.UsageErrorf("group %s holds no offset of a topic that the pipeline reads", o.Group)
	}
	return left, nil
}

// position interprets one committed offset.
func (o FromGroup) position(c *txstate.Shown) (p storm.Position, err error) {
	p = storm.Position{Topic: c.Topic, Partition: c.Number, Next: c.Next, From: "group " + o.Group}
	remedy := "pass --from kafka-group if the offset is the next one to read"
	if o.Storm {
		p.Next, p.Topology, err = storm.Committed(c.Next, c.Metadata)
	} else if storm.Inclusive(c.Metadata) {
		err = errors.New("an old storm-kafka-client committed it, whose offsets have been processed already")
		remedy = "say --from storm-client"
	}
	if err != nil {
		err = fmt.Errorf("group %s: %w", o.Group, err)
		return p, batch.NewError(batch.Permanent, batch.CodeConfiguration, "import", err, remedy).At(c.Partition, c.Next)
	}
	return p, nil
}
