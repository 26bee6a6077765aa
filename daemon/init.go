package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/client/icebergport"
	"github.com/tridentd/tridentd/internal/lang/starter"
	"github.com/tridentd/tridentd/internal/operate/command"
)

type initFlags struct {
	output, name     string
	topic, registry  string
	brokers          []string
	lake             icebergport.Access // without its table
	tables, excluded []string
	views            []string
	timeout          time.Duration
	sql              bool

	ignoreRowSecurity bool
	follow            bool
}

const topicExample = "tridentd init --sql --topic orders --brokers 127.0.0.1:9092"

func initCommand() *cobra.Command {
	var f initFlags
	cmd := &cobra.Command{
		Use:   "init DATA... | init --topic TOPIC | init --catalog CATALOG NAMESPACE.TABLE | init --sql URL [--views [PATTERN]]",
		Short: "Write a first pipeline for a file, a topic, an Iceberg table or a PostgreSQL database",
		Long: "init samples files or a Kafka topic, and writes a commented pipeline with the format and the types that it finds.\n" +
			"For Debezium's change events, it declares their table with its key.\n" +
			"DATA is a file, a directory or a quoted pattern. Given the URL of a PostgreSQL database, it declares its tables.\n" +
			"With --catalog, it declares an Iceberg table from its schema.\n" +
			"With --views it brings the database's views, and the tables, types, functions and indexes that they need.\n" +
			"init never overwrites a file, never writes a password, and changes nothing on a server.",
		Example: "  tridentd init --sql orders.csv\n  tridentd init 'logs/*.jsonl.gz' -o logs.yaml\n" +
			"  " + topicExample + "\n" +
			"  tridentd init --sql --catalog https://catalog.example shop.orders\n" +
			`  tridentd init --sql "$DATABASE_URL" --views` + "\n" +
			`  tridentd init --sql "$DATABASE_URL" --table 'sales.*' -o shop.sql`,
		RunE: func(cmd *cobra.Command, args []string) error { return cmdline.UsageIfConfiguration(f.run(cmd, args)) },
	}
	flags := cmd.Flags()
	flags.StringVarP(&f.output, "output", "o", "", "the file to write, or - for standard output (default: NAME.yaml or NAME.sql)")
	flags.BoolVar(&f.sql, "sql", false, "write SQL instead of YAML; an output that ends in .sql implies it")
	flags.StringVar(&f.name, "name", "", "the pipeline's name (default: that of the output, the data, the topic or the database)")
	flags.StringVar(&f.topic, "topic", "", "sample this Kafka topic")
	flags.StringSliceVar(&f.brokers, "brokers", nil,
		"brokers without TLS or SASL (default: KAFKA_BROKERS, with the KAFKA_TLS and KAFKA_SASL variables)")
	flags.StringVar(&f.registry, "registry", "", "the URL of the schema registry, for a topic in Avro or Protobuf")
	flags.StringVar(&f.lake.Catalog, "catalog", "",
		"the URL or the directory of an Iceberg catalog; a token is taken from "+catalogTokenVariable)
	flags.StringVar(&f.lake.Warehouse, "warehouse", "", "the warehouse in that catalog")
	command.NamesFlag(cmd, &f.tables, "table", "declare only these tables of the database, such as orders or 'sales.*' (default: all)")
	command.NamesFlag(cmd, &f.excluded, "exclude-table", "leave out these tables of the database")
	command.NamesFlag(cmd, &f.views, "views", "bring all views of the database, or those that match a pattern such as 'report_*'")
	flags.Lookup("views").NoOptDefVal = allViews
	flags.BoolVar(&f.follow, "follow", false, "with --views, write a short file that takes the views from the database as they change")
	flags.BoolVar(&f.ignoreRowSecurity, "ignore-row-security", false,
		"also bring the tables and views that row-level security restricts, and accept that readers see all their rows")
	flags.DurationVar(&f.timeout, "timeout", 30*time.Second, "how long to wait for the servers")
	return cmd
}

func (f *initFlags) run(cmd *cobra.Command, paths []string) error {
	paths, err := f.takeViewPatterns(cmd, paths)
	if err != nil {
		return err
	}
	named, inSQL := f.writesNamedFile(), strings.EqualFold(filepath.Ext(f.output), ".sql")
	ofDatabase := slices.ContainsFunc(paths, isDatabaseURL)
	switch {
	case slices.Contains(paths, ""):
		return cmdline.UsageErrorf("an argument is empty; if it is a variable such as $%s, set it first", starter.URLVariable)
	case (f.sql || ofDatabase) && named && !inSQL:
		return cmdline.UsageErrorf("--output %s: the name of a file in SQL must end in .sql", f.output)
	case f.lake.Catalog != "" && (len(paths) != 1 || ofDatabase || f.topic != ""):
		return cmdline.UsageErrorf("--catalog needs the name of one table, as in shop.orders")
	case f.lake.Catalog == "" && f.lake.Warehouse != "":
		return cmdline.UsageErrorf("--warehouse needs --catalog")
	case (len(paths) == 0) == (f.topic == ""):
		return cmdline.UsageErrorf("name the files to sample, or a topic with --topic, or the URL of a database")
	case ofDatabase && len(paths) > 1:
		return cmdline.UsageErrorf("pass only the URL of the database, and select its tables with --table")
	case !ofDatabase && len(f.tables)+len(f.excluded) > 0:
		return cmdline.UsageErrorf("--table and --exclude-table need a URL that begins with postgres://")
	case !ofDatabase && f.ignoreRowSecurity:
		return cmdline.UsageErrorf("--ignore-row-security needs a URL that begins with postgres://")
	case f.follow && f.views == nil:
		return cmdline.UsageErrorf("--follow needs --views")
	case f.follow && (f.ignoreRowSecurity || len(f.tables)+len(f.excluded) > 0):
		return cmdline.UsageErrorf("--follow takes no --table, --exclude-table or --ignore-row-security; declare such tables and views in the file")
	case !ofDatabase && f.views != nil:
		return cmdline.UsageErrorf("--views needs a URL that begins with postgres://")
	case f.topic == "" && (len(f.brokers) > 0 || f.registry != ""):
		return cmdline.UsageErrorf("--brokers and --registry need --topic, as in %s", topicExample)
	case slices.ContainsFunc(paths, func(path string) bool { return strings.HasPrefix(path, "kafka://") }):
		return cmdline.UsageErrorf("a topic has no URL; name it as in %s", topicExample)
	case f.name != "" && pipelineName(f.name) != f.name:
		return cmdline.UsageErrorf("--name %q: use letters, digits, - and _, as in %s", f.name, pipelineName(f.name))
	case ofDatabase:
		return f.forDatabase(cmd, paths[0])
	}
	p := &starter.Pipeline{Name: f.name, Table: f.topic}
	switch {
	case f.lake.Catalog != "":
		p.Table = paths[0][strings.LastIndexByte(paths[0], '.')+1:]
	case f.topic == "":
		p.Table = stem(paths[0])
	}
	switch {
	case p.Name != "":
	case named:
		p.Name = pipelineName(stem(f.output))
	default:
		p.Name = pipelineName(p.Table)
	}
	text, extension := p.Text, ".yaml"
	if f.sql || inSQL {
		text, extension = p.SQL, ".sql"
	}
	p.File = f.output
	if !named {
		p.File = p.Name + extension
	}
	switch {
	case f.topic != "":
		err = f.sampleTopic(cmd.Context(), p)
	case f.lake.Catalog != "":
		err = f.describeLakeTable(cmd.Context(), paths[0], p)
	default:
		err = sampleFiles(paths, p)
	}
	if err != nil {
		return err
	}
	if err := f.write(cmd, p.File, text(), p.Commands()); err != nil {
		return err
	}
	for _, note := range p.Notes {
		fmt.Fprintln(cmd.ErrOrStderr(), note)
	}
	return nil
}

func (f *initFlags) writesNamedFile() bool { return f.output != "" && f.output != "-" }

// write writes the text to standard output or to a new file. After writing a file, it prints the commands to try it
// with.
func (f *initFlags) write(cmd *cobra.Command, file string, text []byte, commands []string) error {
	if f.output == "-" {
		_, err := cmd.OutOrStdout().Write(text)
		return err
	}
	if err := writeNew(file, text); err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "wrote %s; to try it:\n  %s\n", file, strings.Join(commands, "\n  "))
	return nil
}

// stem returns the name of a file without its extensions. For a pattern such as logs/*.csv it is the directory's.
func stem(path string) string {
	name, _, _ := strings.Cut(filepath.Base(path), ".")
	return cmp.Or(strings.Trim(name, "*?"), filepath.Base(filepath.Dir(path)))
}

var notInName = regexp.MustCompile(`[^A-Za-z0-9_-]+`)

// pipelineName returns a valid name that resembles text.
func pipelineName(text string) string {
	const maxLength = 64
	name := strings.Trim(notInName.ReplaceAllString(text, "_"), "_-")
	if name == "" || names.Reserved(name) || strings.EqualFold(name, "null") {
		return "pipeline"
	}
	return name[:min(len(name), maxLength)]
}

// writeNew writes a file that must not exist.
func writeNew(path string, content []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return cmdline.UsageErrorf("%s already exists; name another file with --output", path)
	}
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Close())
}
