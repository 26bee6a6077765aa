package daemon

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/internal/admin"
	"github.com/tridentd/tridentd/internal/command"
	"github.com/tridentd/tridentd/internal/humanize"
	"github.com/tridentd/tridentd/internal/platform"
	"github.com/tridentd/tridentd/internal/usage"
	"github.com/tridentd/tridentd/spec"
)

//go:embed demo.yaml
var demoFile []byte

const (
	demoTopic      = "views"
	demoPartitions = 4
	demoBrokersVar = "TRIDENTD_DEMO_BROKERS"
	// demoBrokersDefault is the address in demo.yaml.
	demoBrokersDefault = "127.0.0.1:9092"
)

func demoCommand() *cobra.Command {
	var r command.Runner
	var dir string
	var rate int
	var length time.Duration
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "A complete pipeline on an embedded Kafka; nothing to install",
		Long: "demo starts an embedded Kafka and a producer of page views, and counts them by user and by page, exactly once. Ctrl-C ends\n" +
			"it, kill -9 crashes it; start it again and it goes on. While it runs, or afterwards, ask it from another terminal.",
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if rate < 1 {
				return usage.Errorf("--rate %d: at least one record a second", rate)
			}
			ctx := cmd.Context()
			if length > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, length)
				defer cancel()
			}
			s, end := r.Listen(ctx, cmd.ErrOrStderr())
			defer end()
			return demo(ctx, dir, rate, &r, s, cmd.ErrOrStderr())
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "tridentd-demo", "directory for the embedded Kafka, the pipeline's file and its data")
	cmd.Flags().IntVar(&rate, "rate", 1000, "page views a second")
	cmd.Flags().DurationVar(&length, "for", 0, "how long to run (default: until Ctrl-C)")
	r.AddFlags(cmd, "warn")
	return cmd
}

func demo(ctx context.Context, dir string, rate int, r *command.Runner, s *command.Stopper, stderr io.Writer) error {
	if err := r.Check(); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	unlock, err := lockDemo(dir)
	if err != nil {
		return err
	}
	defer unlock()
	file := filepath.Join(dir, "demo.yaml")
	cluster, err := kfake.NewCluster(
		kfake.NumBrokers(1), kfake.DataDir(filepath.Join(dir, "kafka")), kfake.SyncWrites(),
		kfake.SeedTopics(demoPartitions, demoTopic),
		kfake.ListenFn(func(network, _ string) (net.Listener, error) { return net.Listen(network, "127.0.0.1:0") }))
	if err != nil {
		return fmt.Errorf("the embedded Kafka: %w", err)
	}
	defer cluster.Close()
	brokers := cluster.ListenAddrs()[0]

	// The file names the broker, whose port differs in each run, so that commands in another terminal find it.
	if err := os.WriteFile(file, bytes.Replace(demoFile, []byte(demoBrokersDefault), []byte(brokers), 1), 0o644); err != nil {
		return err
	}
	p, err := load(file, spec.Options{Env: func(name string) (string, bool) {
		if name == demoBrokersVar {
			return brokers, true
		}
		return os.LookupEnv(name)
	}})
	if err != nil {
		return err
	}

	t, err := admin.NewTarget(p, filepath.Join(dir, "tridentd-data"))
	if err != nil {
		return err
	}

	fmt.Fprintf(stderr, "An embedded Kafka on %s takes %s page views a second; their pipeline is %s.\n", brokers, humanize.Int(int64(rate)), file)
	fmt.Fprintf(stderr, "In another terminal:\n\n    tridentd query %s by_page\n    tridentd status %s\n    tridentd ledger %s\n\nCtrl-C ends it; started again, it goes on.\n\n", file, file, file)

	producing, stopProducing := context.WithCancel(ctx)
	defer stopProducing()
	failed := make(chan error, 1)
	go func() {
		err := produceViews(producing, brokers, rate)
		if err != nil && producing.Err() == nil {
			s.Stop()
		} else {
			err = nil
		}
		failed <- err
	}()
	err = r.Run(ctx, t, s, stderr)
	stopProducing()
	if perr := <-failed; perr != nil {
		err = errors.Join(err, fmt.Errorf("producing page views: %w", perr))
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(stderr, "\nIts results stay:\n\n    tridentd query %s by_page\n", file)
	return nil
}

// lockDemo keeps a second demo out of the directory: the embedded Kafka has no lock of its own.
func lockDemo(dir string) (unlock func(), err error) {
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	if err := platform.TryLock(f); err != nil {
		f.Close() //nolint:errcheck // nothing was written
		return nil, fmt.Errorf("%s is in use by another demo; end it, or choose another --dir", dir)
	}
	return func() { f.Close() }, nil //nolint:errcheck // nothing was written
}

// produceViews appends generated page views to the topic at a rate. The view at an offset is always the same.
func produceViews(ctx context.Context, brokers string, rate int) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(brokers), kgo.DefaultProduceTopic(demoTopic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0))
	if err != nil {
		return err
	}
	defer cl.Close()
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, demoTopic)
	if err != nil {
		return err
	}
	if err := ends.Error(); err != nil {
		return err
	}
	kind, ok := gen.Named("users")
	if !ok {
		panic("daemon: no kind users of generated records")
	}
	kind.Partitions = demoPartitions
	views, err := gen.New(kind).Open(demoTopic, emitter.Lines, emitter.Env{})
	if err != nil {
		return err
	}
	defer views.Close(context.Background()) //nolint:errcheck // it holds nothing
	starts, err := views.Open(ctx, nil, true)
	if err != nil {
		return err
	}
	var next [demoPartitions]int64
	ends.Each(func(o kadm.ListedOffset) {
		if o.Partition < demoPartitions {
			next[o.Partition] = o.Offset
		}
	})
	var failure atomic.Pointer[error]
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	began := time.Now()
	for sent := int64(0); ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
		due := int64(time.Since(began).Seconds()*float64(rate)) - sent
		for i := range next {
			n := due / demoPartitions
			if i < int(due%demoPartitions) {
				n++
			}
			if n == 0 {
				continue
			}
			r := batch.Range{Partition: starts[i].Partition, Identity: starts[i].Identity, Start: next[i], End: next[i] + n}
			err := views.Read(ctx, r, func(c *batch.Chunk) error {
				for j := range c.Records {
					rec := &kgo.Record{Partition: int32(i), Value: append([]byte(nil), c.Records[j].Value...)}
					cl.Produce(ctx, rec, func(_ *kgo.Record, err error) {
						if err != nil {
							failure.Store(&err)
						}
					})
				}
				return nil
			})
			if err != nil {
				return err
			}
			next[i] += n
		}
		sent += due
		if err := failure.Load(); err != nil {
			return *err
		}
	}
}
