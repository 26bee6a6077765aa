package command

import (
	"context"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/operate/backend"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/server"
)

// follower reloads a running pipeline on SIGHUP and, with --watch, whenever its file is saved.
type follower struct {
	file  *backend.File
	load  func() (*engine.Pipeline, error)
	watch bool
	// verbose logs what each reload has changed, even if --log-level would hide it.
	verbose bool

	// due has an element while a reload waits for its turn.
	due     chan struct{}
	hangups chan os.Signal
	// hasTerminal is nil if the process has no controlling terminal, or no longer has one.
	hasTerminal func() bool
	nohup       bool // SIGHUP was ignored at the start, so the run is meant to outlive its terminal
}

// followFile returns the follower of the pipeline file that args name, or nil if they name none. It must be called before
// the file is loaded. The caller calls close.
func (c *catalog) followFile(args []string, watch bool) *follower {
	own := func(p *engine.Pipeline) bool { return p.Name() == args[0] }
	if len(args) == 0 || c.load == nil || slices.ContainsFunc(c.pipelines, own) {
		return nil
	}
	load := func() (*engine.Pipeline, error) {
		p, err := c.load(args[0])
		return p, cmdline.UsageError(notReloaded(err))
	}
	file := backend.OpenFile(args[0], func() (*plan.Plan, error) {
		p, err := load()
		if err != nil {
			return nil, err
		}
		pl, err := p.Plan()
		return pl, cmdline.UsageError(err)
	})
	if file == nil {
		return nil
	}
	f := &follower{
		file: file, load: load, watch: watch, due: make(chan struct{}, 1),
		hangups: make(chan os.Signal, 1), nohup: signal.Ignored(syscall.SIGHUP),
	}
	if hasControllingTerminal() {
		f.hasTerminal = hasControllingTerminal
	}
	signal.Notify(f.hangups, syscall.SIGHUP)
	return f
}

// Watch makes the run reload its file whenever that is saved, and report what has changed. It must be called before the
// file is loaded. The caller calls stop after the run.
func (r *Runner) Watch(file string, load func(file string) (*engine.Pipeline, error)) (stop func()) {
	r.follower = (&catalog{load: load}).followFile([]string{file}, true)
	if r.follower != nil {
		r.follower.verbose = true
	}
	return r.follower.close
}

// reloadLogger returns the logger for the outcome of reloads. log is the run's logger, which writes to w.
func (r *Runner) reloadLogger(log hclog.Logger, w io.Writer) hclog.Logger {
	if !r.follower.verbose || log.IsInfo() {
		return log
	}
	return newLogger(w, hclog.Info, r.logFormat == FormatJSON)
}

// close does nothing for a nil follower.
func (f *follower) close() {
	if f != nil {
		signal.Stop(f.hangups)
	}
}

// hasControllingTerminal is false once the terminal has been closed, and on Windows, which has no SIGHUP.
func hasControllingTerminal() bool {
	tty, err := os.Open("/dev/tty")
	return err == nil && tty.Close() == nil
}

const (
	// watchPoll is how often --watch looks at the file. An edit counts when two looks agree, so that a file is not read while
	// an editor is writing it.
	watchPoll = 150 * time.Millisecond
	// hangupGrace is how long after its SIGHUP a terminal that is being closed may still exist. A shell passes the signal
	// on before it exits.
	hangupGrace = 250 * time.Millisecond
)

// attach reloads b whenever that is due, until detach is called. That does not wait for a reload in progress.
func (f *follower) attach(ctx context.Context, b server.Reloader) (detach func()) {
	detached := make(chan struct{})
	go func() {
		for {
			select {
			case <-f.due:
				_, _ = b.Reload(ctx) // it logs the result
			case <-detached:
				return
			}
		}
	}()
	return func() { close(detached) }
}

// follow finds out when a reload is due, until the process is about to end. It also stops the run when its terminal is
// closed.
func (f *follower) follow(s *Stopper) {
	var polls <-chan time.Time
	if f.watch {
		tick := time.NewTicker(watchPoll)
		defer tick.Stop()
		polls = tick.C
	}
	tried := f.file.Running()
	for seen := tried; ; {
		select {
		case <-f.hangups:
			if f.isHangup(s) {
				continue
			}
		case <-polls:
			before := seen
			seen = f.file.Content()
			if seen != before || seen == tried || seen == (backend.Content{}) {
				continue
			}
			tried = seen
		case <-s.ended:
			return
		}
		f.file.Supersede()
		select {
		case f.due <- struct{}{}:
		default: // the reload that is waiting reads the same file
		}
	}
}

// isHangup reports whether a SIGHUP means that the terminal has been closed, and then stops the run.
func (f *follower) isHangup(s *Stopper) bool {
	if f.hasTerminal == nil {
		return false
	}
	if f.hasTerminal() {
		time.Sleep(hangupGrace)
	}
	if f.hasTerminal() {
		return false
	}
	f.hasTerminal = nil
	select {
	case <-f.hangups: // both the shell and the kernel have sent one
	default:
	}
	if f.nohup {
		s.logger().Info("the terminal has been closed; the run continues, because it was started with nohup")
		return true
	}
	s.logger().Info("stopping: the terminal has been closed")
	s.Stop()
	return true
}
