package backend

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
)

// Follow makes the backend reload the pipeline from f, and log each reload. It must be called before the backend serves.
func (b *Backend) Follow(f *File, log hclog.Logger) { b.file, b.log = f, log }

// File implements server.Reloader.
func (b *Backend) File() *server.FileStatus { return b.file.status() }

// withWarning adds the warning about an edited file to the error of a read that names something unknown, because that may be
// in the file.
func withWarning(err error, warning string) error {
	e, ok := err.(*batch.Error) //nolint:errorlint // a wrapper would be lost
	if !ok || warning == "" || e.Code != batch.CodeConfiguration {
		return err
	}
	warned := *e
	warned.Remedy = strings.TrimPrefix(e.Remedy+"; "+warning, "; ")
	return &warned
}

// Reload implements server.Reloader. Concurrent calls take turns, but one for another version of the file cancels the
// fill of the earlier one.
func (b *Backend) Reload(ctx context.Context) (server.Reload, error) {
	f := b.file
	if f.isStopped() {
		return f.reloadStopped()
	}
	if f == nil {
		return server.Reload{}, batch.NewError(batch.Permanent, batch.CodeConfiguration, "reload",
			errors.New("the pipeline was not read from a regular file"), "restart it with the new version")
	}
	f.Supersede()
	f.reloading.Lock()
	defer f.reloading.Unlock()
	content, was := f.Content(), b.run.Plan()
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	defer cancel(nil)
	f.beginReload(content, cancel)
	result, err := b.reload(ctx, content)
	err = was.Speller().Error(err)
	adopted := b.run.Plan().AsWritten() != was.AsWritten()
	if err != nil && !adopted {
		err = cmp.Or(context.Cause(ctx), err)
	}
	f.reloaded(content, adopted, err)
	if errors.Is(err, errSuperseded) {
		b.log.Info("the reload is cancelled, because the file has changed again", "file", f.path)
	} else if err != nil && !adopted {
		b.log.Error("the reload has failed, and has changed nothing", "file", f.path, "error", err.Error())
	}
	if err != nil {
		return result, forClient(err)
	}
	for _, change := range result.Changes {
		b.log.Info(change)
	}
	b.log.Info("reloaded", "file", f.path, "changes", len(result.Changes), "txid", uint64(result.Txid))
	return result, nil
}

// checkTimeout bounds the checks of the sources and sinks that a reload adds or changes.
const checkTimeout = 20 * time.Second

func (b *Backend) reload(ctx context.Context, content Content) (server.Reload, error) {
	f, s := b.file, b.run
	f.setProgress("checking the file")
	was := s.Plan()
	p, err := f.read()
	if err != nil {
		return server.Reload{}, err
	}
	p.Caller = was.Caller
	if err := s.CheckReload(ctx, p); err != nil {
		return server.Reload{}, err
	}
	if content == f.Running() && p.Sum() == was.AsWritten().Sum() && len(p.Statics) == 0 { // static tables are read again
		return server.Reload{Changes: s.RetrySuspended()}, nil
	}
	settings := run.ChangedSettings(was.AsWritten(), p)
	status, checked := b.Status(ctx), settings
	if status.Committed == 0 { // no migration follows, which would check them
		checked = slices.Concat(settings, redescribedSinks(was.AsWritten(), p))
	}
	if err := datadir.CheckConnectors(ctx, b.targetOf(p), &status, checked, checkTimeout); err != nil {
		return server.Reload{}, err
	}
	done, err := s.Reload(ctx, p, f.setProgress)
	result := server.Reload{Txid: done.Txid, Changes: done.Changes}
	for _, path := range settings {
		if section, _, _ := strings.Cut(path, "."); !slices.Contains(describedSections, section) {
			result.Changes = append(result.Changes, "setting "+path+": changed")
		}
	}
	if !maps.Equal(was.AsWritten().ViewTimeouts.Own, p.ViewTimeouts.Own) {
		result.Changes = append(result.Changes, "the timeouts of views: changed")
	}
	if err == nil {
		result.Changes = append(result.Changes, s.RetrySuspended()...)
	}
	if done.Stalled != nil {
		result.Stalled = server.ErrorStatusOf(p.Speller().Error(done.Stalled), time.Now())
	}
	return result, p.Speller().Error(err)
}

// redescribedSinks returns the paths of the sinks that write differently, as after an edit of a schema file.
func redescribedSinks(was, is *plan.Plan) (paths []string) {
	for _, s := range is.Sinks {
		isSame := func(old *plan.Sink) bool { return old.Name == s.Name && old.Describe == s.Describe }
		if !slices.ContainsFunc(was.Sinks, isSame) {
			paths = append(paths, "sinks."+s.Name)
		}
	}
	return paths
}

// describedSections are those of a pipeline file whose changes a migration describes, or that change nothing that runs.
var describedSections = []string{"sources", "states", "streams", "sinks", "migration", "tests"}
