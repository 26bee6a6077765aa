package connectors

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/connector"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/sink/deadletter"
	"github.com/tridentd/tridentd/sink/filesink"
)

func init() {
	connector.Sources.Register(connector.Entry[emitter.Source]{
		Name:     "file",
		Doc:      "Files, one partition each.",
		Settings: slices.Concat(FileSourceSettings(), fileSequenceSettings()),
		New:      func(c connector.Config) (emitter.Source, error) { return NewFileSource(c.Value) },
	})
	connector.Sinks.Register(connector.Entry[connector.Sink]{
		Name: "file",
		Doc:  "Files in a directory or bucket.",
		Settings: []connector.Setting{
			{
				Name: "dir", Kind: connector.String, Required: true, Example: "dir: archive",
				Doc: "The directory, created if missing, or a bucket URL: `s3://bucket/prefix?region=eu-west-1`.",
			},
			{
				Name: "by", Kind: connector.Object,
				Doc: "Partitions the output into subdirectories by a timestamp field, such as " +
					"`day=2026-01-31/hour=07`. A commit writes one file in each that it has rows for.",
				Example: "by: {field: at, unit: hour}", Settings: []connector.Setting{
					{
						Name: "field", Kind: connector.Field, Required: true,
						Doc: "A timestamp field. Rows where it is null share a directory.",
					},
					{
						Name: "unit", Kind: connector.Enum, Enum: []string{string(filesink.Day), string(filesink.Hour)},
						Required: true, Doc: "The time span of a directory, in UTC.",
					},
				},
			},
			{
				Name: "partition_by", Kind: connector.List, Item: &connector.Setting{Kind: connector.Field},
				Example: "partition_by: [country, city]",
				Doc: "Partitions the output into subdirectories by these columns, such as `country=FR/city=Paris`. " +
					"Parquet and CSV files leave them out.",
			},
			{
				Name: "commit_every", Kind: connector.Duration, Min: 0, Default: "1m for Parquet and buckets, otherwise 0s",
				Doc: "How long rows wait in the store, so that many batches share a file. With `0s`, each batch " +
					"has its own files.",
			},
			{
				Name: "roll", Kind: connector.Object,
				Doc: "Takes the place of `commit_every`, with a limit on the size too. Rows wait in the store until " +
					"a limit is reached or the run ends.",
				Example: "roll: {size: 256MiB, every: 5m}", Settings: []connector.Setting{
					{
						Name: "size", Kind: connector.Size, Min: 1, Default: "128MiB",
						Doc: "The size at which files roll, measured as uncompressed JSON lines across all " +
							"directories.",
					},
					{
						Name: "every", Kind: connector.Duration, Min: 1, Default: "10m",
						Doc: "The maximum time that rows wait, even if no more arrive.",
					},
				},
			},
			{
				Name: "compression", Kind: connector.Enum, Enum: []string{"none", "gzip", "zstd", "snappy"},
				Default: "none; snappy for Parquet", Doc: "The compression codec. `snappy` is Parquet only.",
			},
			{
				Name: "escape_formulas", Kind: connector.Bool, Default: "false",
				Doc: "CSV: prefixes `'` to text starting with `=`, `+`, `-` or `@`, which spreadsheets run as a " +
					"formula.",
			},
			{
				Name: "time_unit", Kind: connector.Enum, Enum: []string{"ns", "us"}, Default: "us",
				Doc: "The Parquet timestamp unit. `ns` covers only the years 1678 to 2261, and Spark refuses it.",
			},
			{
				Name: "sql_types", Kind: connector.Bool, Default: "true",
				Doc: "Parquet in SQL: writes the declared types. With `false`, a `date` is a string, a `timestamp` is " +
					"marked as UTC, and numbers have their widest types.",
			},
			{
				Name: "scale", Kind: connector.Int, Min: 0, Default: "as declared, or " + strconv.Itoa(filesink.DefaultScale),
				Doc: "The scale of Parquet decimals (precision 38). A value with more decimal places is a bad record.",
			},
		},
		New: newFileSink,
	})
	connector.DeadLetters.Register(connector.Entry[connector.DeadLetterSink]{
		Name: "file",
		Doc:  "JSON Lines files, one per batch with dead letters.",
		Settings: []connector.Setting{
			{
				Name: "dir", Kind: connector.String, Required: true, Example: "dir: dead",
				Doc: "The directory, created if missing.",
			},
		},
		New: newFileLetters,
	})
	builtinTraits["file"] = Traits{CSV: true, Rows: AsFiles}
}

// fileSink writes rows to files.
type fileSink struct {
	cfg    filesink.Config
	format *filesink.Format
}

func newFileSink(c connector.Config) (connector.Sink, error) {
	cfg := filesink.Config{Dir: c.Get("dir").Text, PartitionBy: c.Get("partition_by").Texts()}
	if roll := c.Get("roll"); roll.Set {
		cfg.Roll.Size, cfg.Roll.Every = cmp.Or(roll.Get("size").Int, filesink.DefaultRollSize), roll.Get("every").Duration
	}
	if every := c.Get("commit_every"); every.Set {
		if c.Get("roll").Set {
			return nil, every.Errorf("remove it, and set the time with every in roll", "commit_every and roll exclude each other")
		}
		cfg.CommitEvery = &every.Duration
	}
	return &fileSink{cfg: cfg}, checkSinkDir(c.Get("dir"))
}

func checkSinkDir(dir connector.Value) error {
	if _, err := filesink.New(filesink.Config{Dir: dir.Text}); err != nil && dir.Text != "" { // New does no I/O
		msg, hint := diag.MessageAndHint(err)
		return dir.Errorf(hint, "%s", msg)
	}
	return nil
}

func (f *fileSink) SetOutput(o Output) { f.format = o.Format }

func (*fileSink) Describe() string { return "files" }

func (f *fileSink) Router() (sink.Router, error) { return f.cfg.Router() }

func (f *fileSink) Local() bool { return !bucket.IsURL(f.cfg.Dir) }

func (f *fileSink) Open(pipeline, name string, env emitter.Env) (sink.Sink, error) {
	cfg := f.cfg
	cfg.Pipeline = pipeline
	cfg.Sink = name
	cfg.Format = *f.format
	cfg.Logger = env.Logger
	return filesink.Open(cfg, env.Dir)
}

// fileLetters writes dead letters to files.
type fileLetters struct {
	filesink.Target[*deadletter.Letter]
}

func newFileLetters(c connector.Config) (connector.DeadLetterSink, error) {
	return fileLetters{filesink.DeadLetters(c.Get("dir").Text)}, checkSinkDir(c.Get("dir"))
}

func (fileLetters) Describe() string { return "files" }
