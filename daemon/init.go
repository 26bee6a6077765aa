package daemon

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/usage"
	"github.com/tridentd/tridentd/internal/lang/starter"
)

type initFlags struct {
	output, name    string
	topic, registry string
	brokers         []string
	timeout         time.Duration
	sql             bool
}

func initCommand() *cobra.Command {
	var f initFlags
	cmd := &cobra.Command{
		Use:   "init DATA... | init --topic TOPIC",
		Short: "Write a first pipeline for a file or a topic",
		Long: "init samples files or a Kafka topic, and writes a commented pipeline with the format and the types that it finds.\n" +
			"DATA is a file, a directory or a quoted pattern. init never overwrites a file and changes nothing in Kafka.",
		Example: "  tridentd init --sql orders.csv\n  tridentd init 'logs/*.jsonl.gz' -o logs.yaml\n" +
			"  tridentd init --topic orders --brokers 127.0.0.1:9092",
		RunE: func(cmd *cobra.Command, args []string) error { return usage.IfConfiguration(f.run(cmd, args)) },
	}
	flags := cmd.Flags()
	flags.StringVarP(&f.output, "output", "o", "", "the file to write, or - for standard output (default: NAME.yaml or NAME.sql)")
	flags.BoolVar(&f.sql, "sql", false, "write SQL instead of YAML; an output that ends in .sql implies it")
	flags.StringVar(&f.name, "name", "", "the pipeline's name (default: that of the output, the data or the topic)")
	flags.StringVar(&f.topic, "topic", "", "sample this Kafka topic")
	flags.StringSliceVar(&f.brokers, "brokers", nil,
		"brokers without TLS or SASL (default: KAFKA_BROKERS, with the KAFKA_TLS and KAFKA_SASL variables)")
	flags.StringVar(&f.registry, "registry", "", "the URL of the schema registry, for a topic in Avro or Protobuf")
	flags.DurationVar(&f.timeout, "timeout", 30*time.Second, "how long to wait for the servers")
	return cmd
}

func (f *initFlags) run(cmd *cobra.Command, paths []string) error {
	named, inSQL := f.output != "" && f.output != "-", strings.EqualFold(filepath.Ext(f.output), ".sql")
	switch {
	case f.sql && named && !inSQL:
		return usage.Errorf("--output %s: the name of a file in SQL must end in .sql", f.output)
	case (len(paths) == 0) == (f.topic == ""):
		return usage.Errorf("name the files to sample, or a topic with --topic")
	case f.topic == "" && (len(f.brokers) > 0 || f.registry != ""):
		return usage.Errorf("--brokers and --registry need --topic")
	case f.name != "" && pipelineName(f.name) != f.name:
		return usage.Errorf("--name %q: use letters, digits, - and _, as in %s", f.name, pipelineName(f.name))
	}
	p := &starter.Pipeline{Name: f.name}
	switch {
	case p.Name != "":
	case named:
		p.Name = pipelineName(stem(f.output))
	case f.topic != "":
		p.Name = pipelineName(f.topic)
	default:
		p.Name = pipelineName(stem(paths[0]))
	}
	text, extension := p.Text, ".yaml"
	if f.sql || inSQL {
		text, extension = p.SQL, ".sql"
	}
	p.File = f.output
	if !named {
		p.File = p.Name + extension
	}
	var err error
	if f.topic != "" {
		err = f.sampleTopic(cmd.Context(), p)
	} else {
		err = sampleFiles(paths, p)
	}
	if err != nil {
		return err
	}
	if f.output == "-" {
		_, err = cmd.OutOrStdout().Write(text())
		return err
	}
	if err := writeNew(p.File, text()); err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "wrote %s; to try it:\n  %s\n", p.File, strings.Join(p.Commands(), "\n  "))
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
		return usage.Errorf("%s already exists; name another file with --output", path)
	}
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Close())
}
