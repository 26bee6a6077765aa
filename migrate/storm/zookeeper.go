package storm

import (
	"context"
	"errors"
	"strings"

	"github.com/go-zookeeper/zk"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/zkconn"
)

// Ensemble reads nodes of a ZooKeeper ensemble.
type Ensemble struct {
	conn *zkconn.Conn
}

var _ Nodes = (*Ensemble)(nil)

// Connect validates the settings and starts to connect in the background.
func Connect(cfg zkconn.Config) (*Ensemble, error) {
	c, err := zkconn.New(cfg)
	if err != nil {
		return nil, err
	}
	return &Ensemble{c}, nil
}

// Get implements Nodes.
func (e *Ensemble) Get(ctx context.Context, path string) (data []byte, ok bool, err error) {
	data, _, err = e.conn.Get(ctx, path)
	if errors.Is(err, zk.ErrNoNode) {
		return nil, false, nil
	}
	return data, err == nil, withFlags(err)
}

// Children implements Nodes.
func (e *Ensemble) Children(ctx context.Context, path string) (names []string, ok bool, err error) {
	names, _, err = e.conn.Children(ctx, path)
	if errors.Is(err, zk.ErrNoNode) {
		return nil, false, nil
	}
	return names, err == nil, withFlags(err)
}

// withFlags makes a remedy name the flags of an import instead of the settings of a pipeline.
func withFlags(err error) error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		e.Remedy = strings.NewReplacer("zookeeper.servers", "--servers", "zookeeper.auth", "--zk-auth-file").Replace(e.Remedy)
	}
	return err
}

// Close ends the session.
func (e *Ensemble) Close(ctx context.Context) error { return e.conn.Close(ctx) }
