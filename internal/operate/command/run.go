package command

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/operate/backend"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/operate/sdnotify"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
)

// Runner runs a pipeline with its HTTP interface, progress display and signal handling. Flags set its fields.
type Runner struct {
	// Listening, if set, is called once the run serves, with the URL of the API and the console, and the address for
	// PostgreSQL's clients. Each is empty if its listener is off. tokenFile is empty unless the run has made a token.
	Listening func(url, postgres, tokenFile string)
	// Worker is the process's name in a cluster.
	Worker string

	peer      bool // see Peer
	data      string
	until     string
	drain     bool
	listen    listenFlags
	onStop    string
	logLevel  string
	logFormat string
	procs     int
	twice     float64
	fresh     bool
	refill    []string
	skips     []string
	newZones  bool // --accept-zone-rules
	yes       bool
	standby   bool
	revision  string
	latest    string // --latest-revision
	watch     bool
	startOver bool

	discardPosted bool
	follower      *follower // nil unless the pipeline is read from a file
}

func runCommand(a *app) *cobra.Command {
	var r Runner
	cmd := &cobra.Command{
		Use:   a.help.usage("run"),
		Short: "Run a pipeline, and keep its " + a.help.choose("views", "states") + " up to date",
		Long: "run processes batches until it is stopped. On Ctrl-C or SIGTERM it finishes the batches in flight and exits within\n" +
			"20 seconds; the next run repeats whatever did not commit. A second signal ends it at once. With --until caught-up\n" +
			"it exits once every partition has reached the end that it had at the start." +
			onlyIf(a.help.readsFiles, " SIGHUP makes it reload FILE.") + "\n\n" +
			"Each flag can be set by a variable, such as TRIDENTD_TOKEN_FILE for --token-file. The exceptions are --data\n" +
			"(TRIDENTD_DATA_DIR), and --start-over, --fresh, --refill, --skip-record, --accept-zone-rules and --yes, which are\n" +
			"for one start.",
		Example: exampleLines(
			a.help.example("run", "shop.sql"),
			a.help.example("run", "shop.sql", "--until caught-up"),
		),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, end := r.Listen(cmd.Context(), a.err)
			defer end()
			r.follower = a.followFile(args, r.watch)
			defer r.follower.close()
			t, err := a.target(args, r.data)
			if err != nil {
				return err
			}
			return r.Run(cmd.Context(), t, s, a.err)
		},
	}
	a.dataFlag(cmd, &r.data)
	r.AddFlags(cmd, "info")
	cmd.Flags().BoolVar(&r.discardPosted, "discard-posted", false,
		"with --start-over or --fresh, accept the loss of the records that were posted to the pipeline")
	cmd.Flags().BoolVar(&r.startOver, "start-over", false,
		"move the stored results aside, and compute them again from what the sources still hold; implies --fresh")
	withVariables(cmd, func() {
		flags := cmd.Flags()
		flags.StringVar(&r.until, "until", "", "caught-up: exit once every partition has reached its present end")
		flags.BoolVar(&r.watch, "watch", false, "reload FILE whenever it is saved")
		flags.BoolVar(&r.drain, "drain", false,
			"with --until caught-up, for input that has ended: move the watermark ahead until all event-time windows "+
				"have closed and all such timers have fired; later records before it are late")
		flags.BoolVar(&r.standby, "standby", false, "wait while another process holds the pipeline's lock and data "+
			"directory, then take over; needs "+a.help.choose(
			"zookeeper with role: lock, or a journal (ledger.kafka or ledger.postgres)",
			"a lock in ZooKeeper, or a journal (engine.Ledger.In)"))
		flags.StringVar(&r.Worker, "worker", "",
			"name of this worker in the status of a cluster (default: host name and process ID)")
		flags.StringVar(&r.revision, "revision", "",
			"any name for this version; in a cluster, a new one rolls out a change that the plan does not show, "+
				"such as a static table's file")
		flags.StringVar(&r.latest, "latest-revision", "",
			"the --revision that the deployment wants now; a version never replaces one that was wanted more recently")
		flags.StringVar(&r.onStop, "on-stop", "exit",
			"after a failure that a restart does not fix: exit, or hold (report the cause and serve the committed data until a "+
				a.help.choose("reload", "restart")+")")
	})
	if !a.help.readsFiles {
		hideFlags(cmd, "watch")
	}
	if !a.help.hasSQL {
		hideFlags(cmd, "pg-listen")
	}
	return cmd
}

// AddFlags declares the flags that all commands that run a pipeline share. logLevel is the default of --log-level.
func (r *Runner) AddFlags(cmd *cobra.Command, logLevel string) {
	cmd.Flags().BoolVar(&r.fresh, "fresh", false, "start over if the data directory is empty, although the pipeline's consumer group or ZooKeeper says that it has run; empties the tables of external states")
	NamesFlag(cmd, &r.refill, "refill", "first overwrite the external tables of these states with the store's rows")
	cmd.Flags().StringArrayVar(&r.skips, "skip-record", nil,
		"reject the record at SOURCE/TOPIC-PARTITION@OFFSET without processing it; can be repeated")
	cmd.Flags().BoolVar(&r.newZones, "accept-zone-rules", false, "continue although the rules of a time zone have changed")
	cmd.Flags().BoolVar(&r.yes, "yes", false, "let --fresh and --refill destroy rows that the store does not hold")
	withVariables(cmd, func() {
		r.listen.add(cmd)
		flags := cmd.Flags()
		flags.StringVar(&r.logLevel, "log-level", logLevel, "trace, debug, info, warn or error")
		flags.StringVar(&r.logFormat, logFormatFlag, "text", "text or json")
		flags.Float64Var(&r.twice, "check-determinism", 0,
			"compute this fraction of the batches (0 to 1) twice before they commit, and stop if the results differ")
		flags.IntVar(&r.procs, "procs", 0,
			"how many partitions and shards are processed at once (default: GOMAXPROCS); no result depends on it")
	})
}

// peerGrace is short, because peers stop together, and a batch in flight would wait for the slots of those that left.
const peerGrace = 200 * time.Millisecond

// Peer returns the runner of a further worker in this process. It has no listener, ignores signals, and prints only
// logs.
func (r *Runner) Peer(worker string) *Runner {
	return &Runner{
		Worker: worker, peer: true, listen: listenFlags{api: "off"},
		logLevel: r.logLevel, logFormat: r.logFormat, procs: r.procs, twice: r.twice,
		fresh: r.fresh, refill: r.refill, skips: r.skips, newZones: r.newZones, yes: r.yes,
	}
}

// Check validates the flags.
func (r *Runner) Check() error {
	if r.until != "" && r.until != "caught-up" {
		return cmdline.UsageErrorf("--until %q: the only choice is caught-up", r.until)
	}
	if r.drain && r.until == "" {
		return cmdline.UsageErrorf("--drain needs --until caught-up")
	}
	if r.watch && r.follower == nil {
		return cmdline.UsageErrorf("--watch needs a pipeline file")
	}
	if r.watch && (r.until != "" || r.standby) {
		return cmdline.UsageErrorf("--watch cannot be used with --until or --standby, because such a run does not reload")
	}
	if r.latest != "" && r.revision == "" {
		return cmdline.UsageErrorf("--latest-revision needs --revision")
	}
	if r.discardPosted && !r.startOver && !r.fresh {
		return cmdline.UsageErrorf("--discard-posted needs --start-over or --fresh")
	}
	if r.startOver && r.standby {
		return cmdline.UsageErrorf("--start-over cannot be used with --standby: stop all replicas, and start one without it")
	}
	if r.onStop != "" && r.onStop != "exit" && r.onStop != "hold" {
		return cmdline.UsageErrorf("--on-stop %q: expected exit or hold", r.onStop)
	}
	if hclog.LevelFromString(r.logLevel) == hclog.NoLevel {
		return cmdline.UsageErrorf("--log-level %q: expected trace, debug, info, warn or error", r.logLevel)
	}
	if r.logFormat != "text" && r.logFormat != "json" {
		return cmdline.UsageErrorf("--log-format %q: expected text or json", r.logFormat)
	}
	if r.procs < 0 {
		return cmdline.UsageErrorf("--procs %d is negative", r.procs)
	}
	if !(r.twice >= 0 && r.twice <= 1) {
		return cmdline.UsageErrorf("--check-determinism %v: expected a fraction between 0 and 1", r.twice)
	}
	return cmdline.UsageError(r.listen.config().Check())
}

func (r *Runner) logger(w io.Writer) hclog.Logger {
	return newLogger(w, hclog.LevelFromString(r.logLevel), r.logFormat == FormatJSON)
}

// Run runs a pipeline until it ends or s stops it. Logs and progress go to stderr.
func (r *Runner) Run(ctx context.Context, t *datadir.Target, s *Stopper, stderr io.Writer) error {
	if err := r.Check(); err != nil {
		return err
	}
	if dir := os.Getenv(cmdline.OutputDirVariable); dir != "" {
		_ = os.MkdirAll(dir, 0o755) // a sink that needs it reports what is wrong
	}
	if r.follower != nil {
		go r.follower.follow(s)
	}
	for {
		next, err := r.runOnce(ctx, t, s, stderr)
		if next == nil {
			return err
		}
		t = next
		// A restart must not repeat these.
		r.startOver = false
		r.fresh = false
		r.refill = nil
		r.newZones = false
	}
}

// runOnce starts the pipeline, and serves it until it ends. If it fails, keeps serving, and is then reloaded, runOnce returns
// the version to start next.
func (r *Runner) runOnce(
	ctx context.Context, t *datadir.Target, s *Stopper, stderr io.Writer,
) (next *datadir.Target, _ error) {
	obs := &observer{}
	reg := prometheus.NewRegistry()
	growing := newLagGauge(t.Pipeline.Name())
	reg.MustRegister(growing)
	var quiet hclog.Logger
	grace := engine.DefaultGrace
	if r.peer {
		quiet, stderr = r.logger(safetext.NewWriter(stderr)).Named(r.Worker), io.Discard
		grace = peerGrace
	}
	messages := r.Messages(stderr)
	bar := newProgress(messages, t.Pipeline.Name(), obs)
	defer bar.stop()
	logs := bar.logs()
	if r.logFormat == FormatJSON { // there is no bar, and the logs must not be taken for messages
		logs = safetext.NewWriter(stderr)
	}
	log := cmp.Or(quiet, r.logger(logs))
	s.log.Store(&log)
	discardsPosted := r.discardPosted
	if r.startOver {
		// StartOver examines the posted records of a store that has run. Otherwise the run examines the savepoints and mirrors.
		discardsPosted = discardsPosted || t.Plan.TakesPosts() && datadir.HasPositions(ctx, t)
		if err := t.Restoring(ctx, func() error { return datadir.StartOver(ctx, t, r.discardPosted) }); err != nil {
			return nil, err
		}
	}

	door := backend.NewDoor(log)
	starting, started := s.interruptStart(ctx)
	h, err := engine.Start(cmdline.NewContext(starting, t.Plan.Caller), t.Pipeline, engine.Options{
		DataDir: t.Root, Logger: log, UntilCaughtUp: r.until != "", Procs: r.procs, CheckDeterminism: r.twice,
		Fresh: r.fresh || r.startOver, Refill: r.refill, ApproveOverwrite: r.approveOverwrite, SkipRecords: r.skips,
		Standby: r.standby, Worker: r.Worker, Revision: r.revision, Registerer: reg, Observer: obs,
		Drain: r.drain, Grace: grace, LatestRevision: r.latest, AcceptZoneRules: r.newZones,
		DiscardPosted: discardsPosted, AfterOpen: door.BeginReads, BeforeClose: door.EndReads,
	})
	started()
	if err != nil {
		bar.stop()
		if starting.Err() != nil && errors.Is(err, context.Canceled) {
			return nil, nil
		}
		return r.serveFailedStart(ctx, t, s, runError(err))
	}
	defer run.Of(h).AddReader(door)() // for a standby that follows a journal
	boundHeap(h.MemoryLimit())
	s.passOn(h)
	b, socketDir := backend.New(h, s.Stop), h.Dir()
	defer b.Close()
	if r.follower != nil {
		b.Follow(r.follower.file, r.reloadLogger(log, logs))
		defer r.follower.attach(ctx, b)()
	}
	if h.OpensLate() {
		socketDir = "" // the socket there is the leader's
	}
	serving, err := r.serve(b, reg, h.Dir(), socketDir, log)
	if err != nil {
		h.Drain()
		bar.stop()
		return nil, runError(errors.Join(err, h.Wait()))
	}
	door.Serve(serving, h.Dir(), h.OpensLate())
	defer sdnotify.Start(h.Status, b.Hanging, s.asked, log)()

	go bar.follow(h)
	go watchLag(h, growing, log)
	err = h.Wait()
	bar.stop()
	if r.holds(err) {
		door.ServeStopped(t.Plan.Journal != nil && t.Plan.Cluster == nil)
		next = r.serveStopped(ctx, s, stoppedRun{target: t, server: serving, what: "stopped permanently", cause: err, backend: b})
	}
	closeServer(ctx, serving, log)
	if door.WasOpened() { // otherwise the committed txid is unknown
		obs.Resumed(h.Status().Txid) // a refused start has not reported it
		printSummary(messages, bar.line(), new(h.Status()), run.Of(h).Plan().Outline)
	}
	if err == nil && r.until != "" && bar.tty {
		printResultNames(messages, run.Of(h).Plan(), new(h.Status()))
	}
	return next, runError(err)
}

func closeServer(ctx context.Context, srv *server.Server, log hclog.Logger) {
	closing, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	if err := srv.Close(closing); err != nil {
		log.Warn("closing the HTTP interface", "error", err)
	}
}
