package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/operate/backend"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/operate/sdnotify"
	"github.com/tridentd/tridentd/internal/server"
)

// With --on-stop hold, the process outlives a permanent failure of its pipeline. A reload then starts the pipeline again.

// holds reports whether the process stays up after err. It does not if another process has the pipeline.
func (r *Runner) holds(err error) bool {
	if r.onStop != "hold" || err == nil || batch.KindOf(err) != batch.Permanent {
		return false
	}
	if errors.Is(err, definition.ErrNotLatest) { // only a new process can learn of a rollback
		return false
	}
	return !slices.Contains([]batch.Code{batch.CodeStoreInUse, batch.CodeLockHeld, batch.CodeLockLost}, batch.CodeOf(err))
}

// serveFailedStart is serveStopped for a start that has failed with err, if --on-stop asks for that. Wrong flags still end the process.
func (r *Runner) serveFailedStart(ctx context.Context, t *datadir.Target, s *Stopper, err error) (*datadir.Target, error) {
	if !r.holds(err) || exitCode(err) == exitUsage {
		return nil, err
	}
	var file *backend.File
	if r.follower != nil {
		file = r.follower.file
	}
	b, log := backend.NewIdle(t, file, err, s.Stop), s.logger()
	if r.follower != nil {
		defer r.follower.attach(ctx, b)()
	}
	reg := prometheus.NewRegistry()
	reg.MustRegister(engine.NewMetrics(t.Plan.Name, b.RunStatus))
	socketDir := ""
	if info, serr := os.Stat(t.Dir); serr == nil && info.IsDir() {
		socketDir = t.Dir
	}
	srv, serr := r.serve(b, reg, t.Dir, socketDir, log)
	if serr != nil {
		return nil, errors.Join(err, serr)
	}
	defer closeServer(ctx, srv, log)
	defer sdnotify.Start(b.RunStatus, nil, s.asked, log)()
	stopped := stoppedRun{target: t, server: srv, what: "failed permanently at startup", cause: err}
	return r.serveStopped(ctx, s, stopped), err
}

// stoppedRun is a run that has failed.
type stoppedRun struct {
	target  *datadir.Target
	server  *server.Server
	what    string // describes the failure in the log
	cause   error
	backend *backend.Backend // nil if the start has failed
}

// restartResult is the outcome of a backend.Restart.
type restartResult struct {
	server.Reload
	err error
}

// serveStopped serves a run that has failed. It returns nil at a shutdown, or the version that a reload is to start.
func (r *Runner) serveStopped(ctx context.Context, s *Stopper, h stoppedRun) *datadir.Target {
	requests, ended := make(chan chan<- restartResult), make(chan struct{})
	defer close(ended)
	if r.follower != nil {
		defer r.follower.file.OnReload(func() (server.Reload, error) { return requestRestart(requests, ended) })()
	}
	if h.backend != nil {
		defer h.backend.ServeStopped()()
	}
	s.logger().Error(h.what+"; staying up until shut down or reloaded", "error", h.cause)
	for {
		var reply chan<- restartResult
		select {
		case reply = <-requests:
		case <-s.asked:
			return nil
		}
		var result server.Reload
		next, err := r.follower.reread(h.target)
		if err == nil {
			result, err = r.migrateStopped(ctx, s, next)
		}
		reply <- restartResult{result, err}
		if err == nil {
			s.logger().Info("reloaded: the pipeline starts again")
			r.listen.keepAddresses(h.server)
			return next
		}
		s.logger().Error("the reload has failed, and has changed nothing", "error", err)
	}
}

// requestRestart passes a reload to hold, which closes ended when it returns.
func requestRestart(requests chan<- chan<- restartResult, ended <-chan struct{}) (server.Reload, error) {
	reply := make(chan restartResult, 1)
	select {
	case requests <- reply:
		result := <-reply
		return result.Reload, result.err
	case <-ended:
		return server.Reload{}, batch.NewError(batch.Transient, batch.CodeUnavailable, "reload",
			errors.New("the pipeline is starting or stopping"), "retry in a moment")
	}
}

// reread returns the version that the file of a pipeline has now.
func (f *follower) reread(old *datadir.Target) (*datadir.Target, error) {
	p, err := f.load()
	if err != nil {
		return nil, err
	}
	if p.Name() != old.Plan.Name {
		return nil, cmdline.UsageErrorf("a change of the pipeline's name needs a restart: undo that change, or restart the process")
	}
	t, err := datadir.NewTarget(p, old.Root)
	if err != nil {
		return nil, err
	}
	t.Plan.Caller = old.Plan.Caller
	return t, nil
}

// migrateStopped makes the changes that any reload makes. A process with peers changes the store only when it takes over.
func (r *Runner) migrateStopped(ctx context.Context, s *Stopper, t *datadir.Target) (server.Reload, error) {
	if r.standby || t.Plan.Cluster != nil {
		return server.Reload{}, nil
	}
	ctx, finished := s.interruptStart(ctx)
	defer finished()
	m, err := datadir.MigrateForStart(ctx, t)
	return server.Reload{Txid: m.Txid, Changes: m.Summary()}, t.Plan.Speller().Error(err)
}

// keepAddresses makes the next server listen on the ports that were chosen for srv.
func (f *listenFlags) keepAddresses(srv *server.Server) {
	keep := func(flag *string, chosen string) {
		if *flag == "" || strings.HasSuffix(*flag, ":0") {
			*flag = chosen
		}
	}
	keep(&f.api, srv.Addr())
	keep(&f.metrics, srv.MetricsAddr())
	keep(&f.postgres, cmp.Or(srv.PostgresAddr(), server.ListenOff))
}

const (
	restartPoll = 50 * time.Millisecond
	// restartProbation is how long a restarted pipeline must run before the command reload reports success. Sources
	// connect in the background, so the same failure takes a moment to return.
	restartProbation = time.Second
	// restartSilence bounds the wait for a process that does not answer while it opens its store.
	restartSilence = 5 * time.Minute
)

// awaitRestart waits for the outcome of reloading a stopped pipeline, whose failed run has the given start time.
func awaitRestart(ctx context.Context, client *server.Client, failed time.Time) error {
	answered, unready := time.Now(), time.Now()
	for time.Since(unready) < restartProbation {
		if err := delay.Sleep(ctx, restartPoll); err != nil {
			return err
		}
		st, err := client.Status(ctx)
		if err != nil || st.Started.Equal(failed) {
			if time.Since(answered) > restartSilence {
				return fmt.Errorf("the pipeline has not started again within %s: see its log", restartSilence)
			}
			unready = time.Now()
			continue
		}
		answered = time.Now()
		if st.Failing && st.LastError != nil {
			return fmt.Errorf("the pipeline was started again, and fails: %w", st.LastError.Err())
		}
		if !st.Ready && st.Role != engine.Standby.String() && len(st.Databases) == 0 { // a load can take hours
			unready = time.Now()
		}
	}
	return nil
}
