package backend

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/server"
)

// Restart reads the file of a stopped pipeline again, and prepares the store for it. Unless it fails, the pipeline then
// starts again.
type Restart func() (server.Reload, error)

// OnReload makes each reload call restart, until undo is called.
func (f *File) OnReload(restart Restart) (undo func()) {
	f.restart.Store(&restart)
	return func() { f.restart.Store(nil) }
}

// isStopped reports whether a reload restarts the pipeline. f may be nil.
func (f *File) isStopped() bool { return f != nil && f.restart.Load() != nil }

// reloadStopped is the reload of a pipeline that has failed. f may be nil.
func (f *File) reloadStopped() (server.Reload, error) {
	var restart *Restart
	if f != nil {
		f.reloading.Lock()
		defer f.reloading.Unlock()
		restart = f.restart.Load()
	}
	if restart == nil {
		return server.Reload{}, batch.NewError(batch.Permanent, batch.CodeConfiguration, "reload",
			errors.New("the pipeline has stopped"), "start it again")
	}
	content := f.Content()
	result, err := (*restart)()
	f.reloaded(content, err == nil, err)
	return result, forClient(err)
}

// File implements server.Reloader.
func (b *Idle) File() *server.FileStatus { return b.file.status() }

// Reload implements server.Reloader.
func (b *Idle) Reload(context.Context) (server.Reload, error) { return b.file.reloadStopped() }
