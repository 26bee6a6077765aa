package cluster

import (
	"context"

	"github.com/tridentd/tridentd/internal/client/fabric"
	"github.com/tridentd/tridentd/internal/runtime/cluster/share"
	"github.com/tridentd/tridentd/pebblestate"
)

// Remote reads the rows that the slots hold.
func (w *Worker) Remote() pebblestate.Remote {
	return share.NewRemote(w.slots, w.home, func(ctx context.Context, slot int, request []byte) ([]byte, error) {
		return w.post.ask(ctx, slot, askRows, request)
	})
}

// home is a share.Home.
func (w *Worker) home(name string, key []byte) int {
	home := w.exec.Homes()[name]
	if home == nil || w.Standing() != fabric.Running { // the version that runs may place the row elsewhere
		return share.UnknownHome
	}
	return home(key)
}
