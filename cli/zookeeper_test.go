//go:build realzk

package cli_test

import (
	"testing"

	"github.com/tridentd/tridentd/connect/zookeeper"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestOperatorCommandsWithZooKeeper(t *testing.T) {
	t.Parallel()
	z := testenv.ZooKeeper(t)
	p := fromFiles(t, engine.KeptBy(zookeeper.New(z.Servers()...).Chroot(z.Chroot(t, "cli")).Lock()))
	export := []string{"offsets", "export", "--to", "zookeeper"}
	p.operate(export) // a restore leaves ZooKeeper ahead of the store
	p.exits(0, export...)
}
