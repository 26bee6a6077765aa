// Package stormzk implements storm.Nodes with a ZooKeeper client. It is separate from package storm, so that only the
// programs that can import from ZooKeeper link that client.
package stormzk

import (
	"cmp"
	"context"
	"errors"

	"github.com/go-zookeeper/zk"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/zkconn"
)

// Ensemble reads nodes of a ZooKeeper ensemble.
type Ensemble struct {
	conn *zkconn.Conn
}

// Connect validates the settings and starts to connect in the background.
func Connect(cfg zkconn.Config) (*Ensemble, error) {
	c, err := zkconn.New(cfg)
	if err != nil {
		return nil, err
	}
	return &Ensemble{c}, nil
}

// Get implements storm.Nodes.
func (e *Ensemble) Get(ctx context.Context, path string) (data []byte, ok bool, err error) {
	data, _, err = e.conn.Get(ctx, path)
	if errors.Is(err, zk.ErrNoNode) {
		return nil, false, nil
	}
	return data, err == nil, withFlags(err)
}

// Children implements storm.Nodes.
func (e *Ensemble) Children(ctx context.Context, path string) (names []string, ok bool, err error) {
	names, _, err = e.conn.Children(ctx, path)
	if errors.Is(err, zk.ErrNoNode) {
		return nil, false, nil
	}
	return names, err == nil, withFlags(err)
}

// remedies holds the remedies for an import. They name its flags, whereas the usual remedies name a pipeline's
// settings.
var remedies = map[batch.Code]string{
	batch.CodeZKRefused:        "start ZooKeeper, or correct --servers",
	batch.CodeZKNotZK:          "correct host and port in --servers; an import does not use TLS",
	batch.CodeZKUnresolved:     "correct the name in --servers, or add it to DNS",
	batch.CodeZKMixedEnsembles: "list only the servers of one ensemble in --servers",
	batch.CodeZKNoAuth:         "correct --zk-auth-file, or what the servers accept",
	batch.CodeZKNoRights: "pass --zk-auth-file with the name and the right password of a user that has the permission, " +
		"or grant it with setAcl",
}

// withFlags gives an error the remedy for an import.
func withFlags(err error) error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		e.Remedy = cmp.Or(remedies[e.Code], e.Remedy)
	}
	return err
}

// Close ends the session.
func (e *Ensemble) Close(ctx context.Context) error { return e.conn.Close(ctx) }
