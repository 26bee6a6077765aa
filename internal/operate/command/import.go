package command

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/client/storm"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/state"
)

// importFlags are the settings of offsets import and state import.
type importFlags struct {
	data, format string
	origin       originFlags
	source       string
	topics       []string
	skipGone     bool
	states       []string // offsets import: NAME=FILE
	stateFormat  string
	yes          bool
	timeout      time.Duration
}

func (f *importFlags) add(a *app, cmd *cobra.Command) {
	a.dataFlag(cmd, &f.data)
	FormatFlag(cmd, &f.format)
	timeoutFlag(cmd, &f.timeout)
	f.origin.add(cmd)
	if !a.help.hasZooKeeper {
		hideFlags(cmd, "servers", "chroot", "zk-path", "spout-id", "zk-auth-file")
	}
	cmd.Flags().StringVar(&f.source, "source", "", "only into this source")
	cmd.Flags().StringSliceVar(&f.topics, "topic", nil, "import offsets of these topics only; the others begin at the source's start setting")
	cmd.Flags().BoolVar(&f.skipGone, "skip-gone", false, "if the next records have been deleted, begin at the earliest available offset")
	cmd.Flags().StringVar(&f.stateFormat, "state-format", storm.Plain.String(), "encoding of the values: plain, transactional ([txid, value]) or opaque ([txid, current, previous])")
	cmd.Flags().BoolVar(&f.yes, "yes", false, "don't ask")
}

const zooKeeperOrigins = "" +
	"  storm-zk      ZooKeeper offsets of storm-kafka's KafkaSpout: --servers, --zk-path (zkRoot), --spout-id (id)\n" +
	"  trident-zk    ZooKeeper offsets of Trident's Kafka spouts: --servers, --zk-path (transactional.zookeeper.root),\n                --spout-id (the stream's name)\n"

const otherOrigins = "" +
	"  storm-client  consumer group offsets of storm-kafka-client's KafkaSpout: --group\n" +
	"  kafka-group   consumer group offsets of any other consumer: --group\n" +
	"  file          offsets in a JSON or CSV file: --path\n"

// originNames lists the values of --from that the program supports.
func originNames(h help) string {
	return onlyIf(h.hasZooKeeper, "storm-zk|trident-zk|") + "storm-client|kafka-group|file"
}

// originsHelp describes the values of --from that the program supports.
func originsHelp(h help) string {
	return "Where from:\n" + onlyIf(h.hasZooKeeper, zooKeeperOrigins) + otherOrigins
}

func offsetsImportCommand(a *app) *cobra.Command {
	var f importFlags
	cmd := &cobra.Command{
		Use:   a.help.usage("import", "--from "+originNames(a.help)),
		Short: "Start from the offsets of a Storm topology or another consumer",
		Long: "import reads another consumer's offsets, shows them, and writes them as the pipeline's first ledger entry,\n" +
			"atomically with any imported state rows. The pipeline must never have run. The other consumer must be stopped, and\n" +
			"its offsets are not changed. Partitions without an imported offset begin at the source's start setting.\n\n" + originsHelp(a.help),
		Example: exampleLines(
			onlyIf(a.help.hasZooKeeper, a.help.example("offsets import", "words.yaml",
				"--from trident-zk --servers zk1:2181,zk2:2181 --spout-id words --state counts=counts.jsonl --state-format opaque")),
			onlyIf(a.help.hasZooKeeper, a.help.example("offsets import", "words.yaml",
				"--from storm-zk --servers zk1:2181 --zk-path /kafka --spout-id words-spout")),
			a.help.example("offsets import", "words.yaml", "--from kafka-group --group words-app --yes"),
		),
		RunE: func(cmd *cobra.Command, args []string) error {
			t, err := a.target(args, f.data)
			if err != nil {
				return err
			}
			files := map[string]string{}
			for _, s := range f.states {
				name, path, ok := relname.Cut(s, "=")
				if _, twice := files[name]; !ok || name == "" || path == "" || twice {
					return cmdline.UsageErrorf("--state %q: expected NAME=FILE, once for each state", s)
				}
				files[name] = path
			}
			return f.run(cmd.Context(), a, t, files)
		},
	}
	f.add(a, cmd)
	cmd.Flags().StringArrayVar(&f.states, "state", nil, "NAME=FILE: initial rows of a state, one JSON object per line")
	return cmd
}

func stateCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "state",
		Short: "Import initial rows into a state, or delete keys from it",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cmdline.UsageErrorf("unknown command state %q; %s state --help lists them", args[0], a.help.program)
			}
			return cmd.Help()
		},
	}
	cmd.AddCommand(a.changes(stateImportCommand(a)), a.remote(stateDeleteCommand(a)))
	return cmd
}

func stateImportCommand(a *app) *cobra.Command {
	var f importFlags
	cmd := &cobra.Command{
		Use:   a.help.usage("import", "STATE ROWS --from start|"+originNames(a.help)),
		Short: "Import a state's initial rows together with their offsets",
		Long: "import loads one state of a pipeline that has never run. ROWS has one JSON object per line, with the columns that\n" +
			"query shows. Rows without matching offsets would count records twice or not at all, so both are written atomically:\n" +
			"this is offsets import with one state. --from start takes the offsets from the sources' start settings.\n\n" + originsHelp(a.help),
		Example: exampleLines(
			onlyIf(a.help.hasZooKeeper, a.help.example("state import", "words.yaml",
				"counts counts.jsonl --from trident-zk --servers zk1:2181 --spout-id words --state-format opaque")),
			a.help.example("state import", "words.yaml", "counts counts.jsonl --from start"),
		),
		RunE: func(cmd *cobra.Command, args []string) error {
			t, rest, err := a.resolve(args, f.data)
			if err != nil {
				return err
			}
			if len(rest) != 2 {
				return cmdline.UsageErrorf("expected after the pipeline: the state, and the file with its rows")
			}
			return f.run(cmd.Context(), a, t, map[string]string{rest[0]: rest[1]})
		},
	}
	f.add(a, cmd)
	return cmd
}

// run plans an import, shows it, and applies it if the user agrees. files maps states to the files with their rows.
func (f *importFlags) run(ctx context.Context, a *app, t *datadir.Target, files map[string]string) error {
	if err := CheckFormat(f.format); err != nil {
		return err
	}
	form, err := storm.ParseFormat(f.stateFormat)
	if err != nil {
		return cmdline.UsageErrorf("--state-format %w", err)
	}
	if err := f.origin.check(len(files) > 0); err != nil {
		return err
	}
	if f.origin.from == fromStart && len(f.topics) > 0 {
		return cmdline.UsageErrorf("--topic has no meaning with --from start: every topic begins at its source's start setting")
	}
	origin, err := f.origin.origin(a.dialZooKeeper)
	if err != nil {
		return err
	}
	im, err := datadir.PlanImport(ctx, t, datadir.ImportOptions{
		Origin: origin, Source: f.source, Topics: f.topics, SkipGone: f.skipGone, States: files, StateFormat: form,
		Timeout: f.timeout,
	})
	if err != nil {
		return err
	}
	if err := printImport(a, f.format, im); err != nil {
		return err
	}
	if err := a.confirm(f.yes, "Begin there?"); err != nil {
		return err
	}
	e, err := im.Apply(ctx)
	if err != nil {
		return err
	}
	fmt.Fprintf(a.err, "imported as txid %d; the next run continues from there\n", e.Txid)
	return nil
}

var importColumns = []state.Column{
	{Name: "source", Type: "string"},
	{Name: "topic", Type: "string"},
	{Name: "partition", Type: "int"},
	{Name: "next", Type: "int"},
	{Name: "to_read", Type: "int"},
	{Name: "txid", Type: "int"},
	{Name: "topology", Type: "string"},
	{Name: "found", Type: "string"},
	{Name: "note", Type: "string"},
}

func printImport(a *app, format string, im *datadir.Import) error {
	var table [][]value.Value
	for _, m := range im.Moves {
		found, note := "the source's own start", ""
		toRead := value.NullValue()
		txid := value.NullValue()
		topology := value.NullValue()
		if m.LogEnd >= 0 {
			toRead = value.IntOf(m.LogEnd - m.To)
		}
		if p := m.Found; p != nil {
			found = p.From
			if p.Txid > 0 {
				txid = value.IntOf(p.Txid)
			}
			if p.Topology != "" {
				topology = value.StringOf(p.Topology)
			}
		}
		if m.To > m.From {
			note = phrase.Records(m.To-m.From) + " are gone and skipped"
		}
		table = append(table, []value.Value{
			value.StringOf(m.Source), value.StringOf(m.Topic), value.IntOf(int64(m.Number)), value.IntOf(m.To), toRead,
			txid, topology, value.StringOf(found), value.StringOf(note),
		})
	}
	if err := printRows(NewPrinter(format, a.out), importColumns, table); err != nil {
		return err
	}
	for _, s := range im.States {
		fmt.Fprintf(a.err, "%s begins with %s rows\n", phrase.State(s.Schema.Name).Spell(a.speller()), phrase.Int(int64(len(s.Rows))))
	}
	return nil
}
