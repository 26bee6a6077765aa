package stormzk

import (
	"io"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/zkconn"
)

func TestAnImportIsAdvisedOfItsFlags(t *testing.T) {
	for code, want := range map[batch.Code]string{
		batch.CodeZKRefused:        "--servers",
		batch.CodeZKNotZK:          "--servers",
		batch.CodeZKUnresolved:     "--servers",
		batch.CodeZKMixedEnsembles: "--servers",
		batch.CodeZKNoAuth:         "--zk-auth-file",
		batch.CodeZKNoRights:       "--zk-auth-file",
		batch.CodeZKNoQuorum:       zkconn.Remedy(batch.CodeZKNoQuorum),
	} {
		err := withFlags(batch.NewError(batch.Transient, code, "zookeeper", io.EOF, zkconn.Remedy(code)))
		if got := batch.RemedyOf(err); !strings.Contains(got, want) || strings.Contains(got, "zookeeper.") {
			t.Errorf("%s has the remedy %q, want one with %q and no setting", code, got, want)
		}
	}
}
