package daemon_test

import (
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/example"
	"github.com/tridentd/tridentd/spec/spectest"
)

func TestExamplesInYAML(t *testing.T) {
	for _, name := range []string{"flights", "orders", "sessions", "trending"} {
		file := filepath.Join("..", "examples", name, name+".yaml")
		t.Run(name, example.Example{Execute: daemon.Execute, File: file}.Check)
		t.Run(name+"_test.yaml", func(t *testing.T) { spectest.Run(t, file) })
	}
}
