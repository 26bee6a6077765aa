package daemon

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/operate/command"
	"github.com/tridentd/tridentd/internal/operate/datadir"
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

const demoGreeting = `An embedded Kafka on %s receives %s page views a second, and orders and payments.
The pipeline is %[3]s. In another terminal, try:

    tridentd query %[3]s by_page
    tridentd query %[3]s revenue
    tridentd status %[3]s
    tridentd ledger %[3]s

`

// demoOptions are the flags of demo.
type demoOptions struct {
	runner  command.Runner
	dir     string
	rate    int
	workers int
	sql     bool
}

func demoCommand() *cobra.Command {
	var o demoOptions
	var length time.Duration
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run live views over a simulated shop; needs no server",
		Long: "demo --sql simulates a shop whose tables receive inserts, updates and deletes, and keeps views in SQL up to\n" +
			"date. Read them with psql or in the web console, and edit their file to change them.\n\n" +
			"Without --sql, the pipeline is in YAML. It counts page views, and joins orders with payments to sum the\n" +
			"revenue in windows.\n\n" +
			"Both read from an embedded Kafka. Stop the demo with Ctrl-C or crash it with kill -9: the next start resumes\n" +
			"exactly once.",
		Example: "  tridentd demo --sql",
		Args:    command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.rate < 1 {
				return cmdline.UsageErrorf("--rate %d: at least one record a second", o.rate)
			}
			if o.workers < 1 || o.workers > demoSlots {
				return cmdline.UsageErrorf("--workers %d: expected 1 to %d", o.workers, demoSlots)
			}
			if o.sql && o.workers > 1 {
				return cmdline.UsageErrorf("--workers cannot be used with --sql, because a cluster does not reload its file")
			}
			if o.sql && !cmd.Flags().Changed("rate") {
				o.rate = demoSQLRate
			}
			if err := o.runner.Check(); err != nil {
				return err
			}
			if err := os.MkdirAll(o.dir, 0o755); err != nil {
				return err
			}
			ctx := cmd.Context()
			if length > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, length)
				defer cancel()
			}
			s, end := o.runner.Listen(ctx, cmd.ErrOrStderr())
			defer end()
			if o.sql {
				return demoSQL(ctx, &o, s, cmd.ErrOrStderr())
			}
			return demo(ctx, &o, s, cmd.ErrOrStderr())
		},
	}
	cmd.Flags().BoolVar(&o.sql, "sql", false, "run views in SQL over tables that change")
	cmd.Flags().StringVar(&o.dir, "dir", "tridentd-demo", "directory for the embedded Kafka, the pipeline's file and its data")
	cmd.Flags().IntVar(&o.rate, "rate", 1000, "page views a second; with --sql, changes a second, and 100 unless it is set")
	cmd.Flags().IntVar(&o.workers, "workers", 1, "run a cluster of this many workers, whose data is not kept")
	cmd.Flags().DurationVar(&length, "for", 0, "how long to run (default: until Ctrl-C)")
	o.runner.AddFlags(cmd, "warn")
	return cmd
}

func demo(ctx context.Context, o *demoOptions, s *command.Stopper, stderr io.Writer) error {
	r, dir := &o.runner, o.dir
	if o.workers > 1 {
		// A cluster is not resumed. After kill -9 the embedded Kafka writes no abort marker for an open transaction,
		// which hides that producer's later writes.
		tmp, err := os.MkdirTemp(dir, "cluster-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(tmp) //nolint:errcheck // no later run reads it
		dir = tmp
	}
	kafka, err := startDemoKafka(ctx, dir, o.workers, demoPartitions, demoTopic, demoOrdersTopic, demoPaymentsTopic)
	if err != nil {
		return err
	}
	defer kafka.close()

	file, brokers := filepath.Join(dir, "demo.yaml"), kafka.brokers
	if err := os.WriteFile(file, demoText(brokers, o.workers), 0o644); err != nil {
		return err
	}
	target := func(data string) (*datadir.Target, error) { return demoTarget(file, brokers, filepath.Join(dir, data)) }
	t, err := target("tridentd-data")
	if err != nil {
		return err
	}

	messages := r.Messages(stderr)
	fmt.Fprintf(messages, demoGreeting, brokers, phrase.Int(int64(o.rate)), file)
	if o.workers > 1 {
		r.Worker = demoWorker(1)
		fmt.Fprintf(messages, demoClusterGreeting, o.workers, file, filepath.Join(dir, "extra"))
	} else {
		fmt.Fprint(messages, "Ctrl-C stops it, and the next start resumes.\n\n")
	}
	r.Listening = func(url, _, tokenFile string) { fmt.Fprint(messages, demoConsole(file, url, tokenFile)) }

	stopProducing := startProducing(ctx, s, func(ctx context.Context) error {
		return produceDemo(ctx, kafka.producer, o.rate)
	})
	stopWorkers := startDemoWorkers(ctx, o, s, target, stderr)
	err = r.Run(ctx, t, s, stderr)
	err = errors.Join(err, stopWorkers(), stopProducing())
	if err != nil || o.workers > 1 {
		return err
	}
	fmt.Fprintf(messages, "\nIts results stay:\n\n    tridentd query %s by_page\n", file)
	return nil
}

// demoConsole says how to open the console at url, which may be empty. tokenFile is empty unless clients need a token.
func demoConsole(file, url, tokenFile string) string {
	switch {
	case url == "":
		return ""
	case tokenFile != "":
		return fmt.Sprintf("For the console's address with its token, run:\n\n    tridentd console %s\n\n", cmdline.Quote(file))
	}
	return fmt.Sprintf("The console is at %s\n\n", url)
}

// demoTarget loads the pipeline for a process whose data is in the directory data.
func demoTarget(file, brokers, data string) (*datadir.Target, error) {
	p, err := loadDemo(file, brokers)
	if err != nil {
		return nil, err
	}
	return datadir.NewTarget(p, data)
}

// loadDemo compiles a demo's file for the embedded Kafka at brokers.
func loadDemo(file, brokers string) (*engine.Pipeline, error) {
	return load(file, spec.Options{Env: func(name string) (string, bool) {
		if name == demoBrokersVar {
			return brokers, true
		}
		return os.LookupEnv(name)
	}})
}

// produceDemo appends page views at a rate, and the shop's orders and payments. The view at an offset is always the
// same.
func produceDemo(ctx context.Context, cl *kgo.Client, rate int) error {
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
	produced := func(_ *kgo.Record, err error) {
		if err != nil {
			failure.Store(&err)
		}
	}
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	began := time.Now()
	orders := newShop(began, rate)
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
					rec := &kgo.Record{Topic: demoTopic, Partition: int32(i), Value: append([]byte(nil), c.Records[j].Value...)}
					cl.Produce(ctx, rec, produced)
				}
				return nil
			})
			if err != nil {
				return err
			}
			next[i] += n
		}
		sent += due
		for _, rec := range orders.until(time.Now()) {
			cl.Produce(ctx, rec, produced)
		}
		if err := failure.Load(); err != nil {
			return *err
		}
	}
}
