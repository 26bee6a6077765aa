package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tridentd/tridentd/bench/nexmark/oracle"
)

// nexmarkFlags are the settings of the Nexmark scenarios.
type nexmarkFlags struct {
	events, rate    int
	queries         string
	tridentd, reuse string
}

func (f *nexmarkFlags) register(fs *flag.FlagSet) {
	fs.IntVar(&f.events, "events", 0, "nexmark*: number of events (default 1,000,000; nexmark-flink 5,000,000)")
	fs.IntVar(&f.rate, "event-rate", 10_000, "nexmark*: events per second of event time")
	fs.StringVar(&f.queries, "queries", "", "nexmark*: the queries to run, such as q4,q7 (default: all that apply)")
	fs.StringVar(&f.tridentd, "tridentd", "", "nexmark*, everyday*: the binary to measure (default: a build of the repository)")
	fs.StringVar(&f.reuse, "reuse", "", "nexmark*: an earlier -json file, whose DuckDB and Flink runs are not repeated")
}

// The engines of a NexmarkRun.
const (
	engineOurs   = "tridentd"
	engineFlink  = "Flink"
	engineFloor  = "DuckDB" // timed while it writes the result
	engineOracle = "oracle" // DuckDB, computing the expected checksum
)

// Setup says what a Nexmark run does.
type Setup struct {
	Engine   string `json:"engine"`
	Query    string `json:"query"`
	Events   int    `json:"events"`
	Rate     int    `json:"event_rate"`
	Kafka    bool   `json:"kafka,omitempty"`    // otherwise it reads files
	Settings string `json:"settings,omitempty"` // YAML that is added to the pipeline
}

// NexmarkRun is a run of one query by one engine. Only runs with the right result are recorded.
type NexmarkRun struct {
	Setup
	Date       time.Time       `json:"date"`
	Version    string          `json:"version,omitempty"`
	CPU        float64         `json:"cpu_seconds,omitempty"`
	Wall       float64         `json:"wall_seconds,omitempty"`
	Servers    float64         `json:"servers_cpu_seconds,omitempty"`
	Other      float64         `json:"other_share,omitempty"` // as in Run
	PeakMemory int64           `json:"peak_memory_bytes,omitempty"`
	Written    int64           `json:"rows_written,omitempty"` // inserts and deletes
	Checksum   oracle.Checksum `json:"checksum,omitzero"`
}

func (r NexmarkRun) cpuPerMillion() float64 { return r.CPU / float64(r.Events) * 1e6 }

// query is a query of bench/nexmark/queries.
type query struct{ name, pipeline, sql string }

func (q query) updating() bool { return strings.Contains(q.pipeline, "    changes:") }
func (q query) joins() bool    { return strings.Contains(q.pipeline, "- join:") }
func (q query) stateful() bool { return statefulStep.MatchString(q.pipeline) }

var statefulStep = regexp.MustCompile(`- (join|aggregate|top_n|dedup|over):`)

// loadQueries returns the queries in a list such as "q7,q04" that apply. An empty list means all queries.
func loadQueries(root, list string, applies func(query) bool) ([]query, error) {
	dir := filepath.Join(root, "bench", "nexmark", "queries")
	names := strings.Split(list, ",")
	if list == "" {
		var err error
		if names, err = fs.Glob(os.DirFS(dir), "q*.yaml"); err != nil {
			return nil, err
		}
	}
	var queries []query
	for _, name := range names {
		n, nameErr := strconv.Atoi(strings.TrimPrefix(strings.TrimSuffix(name, ".yaml"), "q"))
		q := query{name: fmt.Sprintf("q%02d", n)}
		pipeline, pipelineErr := os.ReadFile(filepath.Join(dir, q.name+".yaml"))
		sql, sqlErr := os.ReadFile(filepath.Join(dir, q.name+".sql"))
		if errors.Join(nameErr, pipelineErr, sqlErr) != nil {
			return nil, fmt.Errorf("-queries: there is no query %q in %s", name, dir)
		}
		q.pipeline, q.sql = string(pipeline), string(sql)
		if applies(q) && !slices.Contains(queries, q) {
			queries = append(queries, q)
		}
	}
	if len(queries) == 0 {
		return nil, fmt.Errorf("-queries: this scenario does not apply to %s; see bench/nexmark/README.md", list)
	}
	return queries, nil
}

// suite runs Nexmark queries and checks their results.
type suite struct {
	*bench
	queries []query
	duckdb  string // its version
}

func newSuite(ctx context.Context, b *bench, applies func(query) bool) (*suite, error) {
	if b.nexmark.events < 0 || b.nexmark.rate < 1 {
		return nil, errors.New("-events must not be negative, and -event-rate must be at least 1")
	}
	s := &suite{bench: b}
	var err error
	if s.queries, err = loadQueries(b.root, b.nexmark.queries, applies); err != nil {
		return nil, err
	}
	if s.duckdb, err = oracle.Version(ctx); err != nil {
		return nil, err
	}
	if b.nexmark.reuse != "" {
		if b.report.Nexmark, err = b.report.reusable(b.nexmark.reuse, s.duckdb); err != nil {
			return nil, fmt.Errorf("-reuse: %w", err)
		}
		b.nexmark.reuse = "" // the next scenario keeps this one's runs
	}
	if b.nexmark.tridentd == "" {
		b.say("building tridentd")
		if err := b.compile(ctx, "../cmd/tridentd", b.bin("tridentd")); err != nil {
			return nil, err
		}
		b.nexmark.tridentd = b.bin("tridentd")
	}
	if _, err := exec.LookPath(b.nexmark.tridentd); err != nil {
		return nil, fmt.Errorf("-tridentd: %w", err)
	}
	return s, nil
}

// reusable returns the runs of a saved report, except tridentd's and those of another version of DuckDB.
func (r *Report) reusable(file, duckdb string) ([]NexmarkRun, error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	var earlier Report
	if err := json.Unmarshal(data, &earlier); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if earlier.Machine != r.Machine || earlier.Cores != r.Cores {
		return nil, fmt.Errorf("%s is from another machine, with %d cores (%s); measure again without it",
			file, earlier.Cores, earlier.Machine)
	}
	return slices.DeleteFunc(earlier.Nexmark, func(run NexmarkRun) bool {
		return run.Engine == engineOurs || run.Engine != engineFlink && run.Version != duckdb
	}), nil
}

// setup is that of an engine with default settings, on files.
func (s *suite) setup(engine string, defaultEvents int) Setup {
	return Setup{Engine: engine, Events: cmp.Or(s.nexmark.events, defaultEvents), Rate: s.nexmark.rate}
}

// measure returns the run of a query with a setup. Unless the report has it, measure makes it and saves the report.
func (s *suite) measure(ctx context.Context, q query, setup Setup) (NexmarkRun, error) {
	setup.Query = q.name
	if r, ok := s.report.nexmarkRun(setup); ok {
		return r, nil
	}
	r := NexmarkRun{Setup: setup, Date: time.Now().UTC().Truncate(time.Second)}
	if err := s.execute(ctx, q, &r); err != nil {
		return r, fmt.Errorf("%s, %s: %w", q.name, setup.Engine, err)
	}
	if r.Engine != engineOracle {
		s.say("%s %-8s %d events: CPU %.2f s, wall %.1f s %s", q.name, r.Engine, r.Events, r.CPU, r.Wall, r.Settings)
	}
	s.report.Nexmark = append(s.report.Nexmark, r)
	return r, s.save()
}

func (s *suite) execute(ctx context.Context, q query, r *NexmarkRun) error {
	data, err := s.generated(ctx, r.Setup)
	if err != nil {
		return err
	}
	db := oracle.DB{Data: data}
	if r.Engine == engineOracle {
		r.Version = s.duckdb
		r.Checksum, err = db.Expected(ctx, q.sql)
		return err
	}
	work, err := os.MkdirTemp(s.dir, "run-"+q.name+"-"+r.Engine+"-")
	if err != nil {
		return err
	}
	if !s.keepRuns {
		defer os.RemoveAll(work) //nolint:errcheck // only disk space is lost
	}
	if err := s.waitQuiet(ctx); err != nil {
		return err
	}
	format := oracle.Flat
	switch r.Engine {
	case engineFloor:
		return s.runFloor(ctx, q, r, db, work)
	case engineOurs:
		err = s.runOurs(ctx, q, r, data, work)
	case engineFlink:
		err = s.runFlink(ctx, q, r, work)
		if q.updating() {
			format = oracle.Maxwell
		}
	}
	if err != nil {
		return err
	}
	files, err := committedFiles(filepath.Join(work, "results"))
	if err != nil {
		return err
	}
	if r.Checksum, r.Written, err = db.Actual(ctx, q.sql, files, format); err != nil {
		return err
	}
	want, err := s.measure(ctx, q, Setup{Engine: engineOracle, Events: r.Events, Rate: r.Rate})
	if err == nil && r.Checksum != want.Checksum {
		err = fmt.Errorf("wrong result: %+v, but DuckDB has %+v; -dir with -keep-runs keeps the files",
			r.Checksum, want.Checksum)
	}
	return err
}

func (s *suite) runFloor(ctx context.Context, q query, r *NexmarkRun, db oracle.DB, work string) error {
	r.Version = s.duckdb
	return s.timed(r, func() error {
		process, err := db.Export(ctx, q.sql, filepath.Join(work, "result.jsonl"))
		if err == nil {
			r.account(process)
		}
		return err
	})
}

func (s *suite) runOurs(ctx context.Context, q query, r *NexmarkRun, data, work string) error {
	pipeline := q.pipeline + r.Settings + "\n"
	if r.Kafka {
		prefix, err := s.topics(ctx, r.Setup)
		if err != nil {
			return err
		}
		pipeline = fromKafka(pipeline, s.kafka.address, prefix)
	}
	file := filepath.Join(work, q.name+".yaml")
	if err := os.WriteFile(file, []byte(pipeline), 0o644); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, s.nexmark.tridentd, "run", file,
		"--until", "caught-up", "--drain", "--listen", "off", "--data", filepath.Join(work, "store"))
	cmd.Env = append(defaultGC(), "NEXMARK_DATA="+data, "NEXMARK_OUT="+filepath.Join(work, "results"))
	return s.timed(r, func() error {
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%w\n%s", err, out[max(len(out)-4000, 0):])
		}
		r.account(cmd.ProcessState)
		return nil
	})
}

// timed calls run, which sets r.CPU, and records its duration and how busy the rest of the machine was.
func (b *bench) timed(r *NexmarkRun, run func() error) error {
	before, err := b.usage(0)
	if err != nil {
		return err
	}
	began := time.Now()
	if err := run(); err != nil {
		return err
	}
	r.Wall = time.Since(began).Seconds()
	after, err := b.usage(0)
	after.own = time.Duration(r.CPU * float64(time.Second))
	r.Servers = (after.servers - before.servers).Seconds()
	r.Other = others(before, after)
	return err
}

// defaultGC is the environment without the variables that tune Go's garbage collector.
func defaultGC() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "GOGC=") || strings.HasPrefix(v, "GOMEMLIMIT=")
	})
}

// account records what a process that has ended used.
func (r *NexmarkRun) account(p *os.ProcessState) {
	r.CPU, r.PeakMemory = (p.UserTime() + p.SystemTime()).Seconds(), maxResident(p)
}

// committedFiles lists the files under dir, except hidden ones, in which both engines stage their output.
func committedFiles(dir string) (files []string, err error) {
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case strings.HasPrefix(d.Name(), ".") || strings.HasPrefix(d.Name(), "_"):
			if d.IsDir() {
				return fs.SkipDir
			}
		case !d.IsDir():
			files = append(files, path)
		}
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) { // the result is empty
		return nil, nil
	}
	return files, err
}
