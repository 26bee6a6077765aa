// Command functions is tridentd with functions of its own, which pipelines in YAML call by their names:
//
//	go run . run visits.yaml --until caught-up
//	go run . query visits.yaml by_family
package main

import (
	"fmt"
	"strings"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/spec"
)

func main() { program().Main() }

func program() daemon.Program {
	return daemon.Program{Functions: []spec.Func{
		spec.Function("family", family, spec.Pure),
		spec.Function("section", section, spec.Pure),
		spec.Function("chosen", chosen, spec.OfBatch),
	}}
}

// family returns the name of the client in a user agent string, in lower case, or null if the client is unknown. A nil
// pointer stands for null, both in an argument and in a result.
func family(agent *string) *string {
	if agent == nil {
		return nil
	}
	for _, name := range []string{"firefox", "chrome", "safari", "curl"} {
		if strings.Contains(strings.ToLower(*agent), name) {
			return &name
		}
	}
	return nil
}

// section returns the first segment of a path. If it returns an error, the record counts as a bad record.
func section(path string) (string, error) {
	rest, ok := strings.CutPrefix(path, "/")
	if !ok {
		return "", fmt.Errorf("the path %q doesn't begin with /", path)
	}
	first, _, _ := strings.Cut(rest, "/")
	return first, nil
}

// chosen returns true for about one record in n. The seed of c.Rand is recorded with the batch, so a replay chooses the
// same records.
func chosen(c *spec.Call, n int64) bool { return c.Rand().Uint64()%uint64(max(n, 1)) == 0 }
