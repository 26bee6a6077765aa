package command

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/client/pgguard"
)

// The output is piped into psql, so it must have nothing but the script. Package pgsource tests that with a server.
func TestGuardPrintsOnlyTheScript(t *testing.T) {
	var stdout, stderr strings.Builder
	p := Program{Load: loadNothing}
	root := p.root(p.newApp(console{out: &stdout, err: &stderr}))
	root.SetArgs([]string{"guard"})
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	if stdout.String() != pgguard.Script {
		t.Errorf("the output is not the guard's script:\n%s", &stdout)
	}
	if stderr.Len() > 0 {
		t.Errorf("the command wrote to standard error:\n%s", &stderr)
	}
}
