// Package icebergtest reads and changes Iceberg tables with pyiceberg, which shares no code with the sink. Tests that
// use it need the build tag realiceberg.
//
// A catalog is given as it is to the sink: the URL of a REST catalog, or a directory. Properties of pyiceberg may follow
// as "name=value", such as those of an S3 server.
package icebergtest

import (
	"bufio"
	_ "embed" // the script
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// Rows returns the rows of a table that match a filter of pyiceberg, such as "id >= 5", or all rows for "".
//
// Each row is a compact JSON object, with the columns in the table's order. The rows are sorted as text. Decimals, UUIDs,
// NaN and infinities are strings, bytes are hexadecimal, times follow ISO 8601, and a map is a list of pairs.
func Rows(tb testing.TB, catalog, table, filter string, properties ...string) []string {
	tb.Helper()
	output := Python(tb, catalog, fmt.Sprintf("print_rows(catalog.load_table(%q), %q)", table, filter), properties...)
	if output == "" {
		return nil
	}
	return slices.Sorted(strings.SplitSeq(output, "\n"))
}

// Python runs code in which the variable catalog is a catalog of pyiceberg. It returns what the code prints, without the
// last newline. An exception fails the test.
func Python(tb testing.TB, catalog, code string, properties ...string) string {
	tb.Helper()
	settings := map[string]string{"type": "sql", "uri": "sqlite:///" + filepath.Join(catalog, "catalog.db"), "warehouse": "file://" + catalog}
	if strings.Contains(catalog, "://") {
		settings = map[string]string{"type": "rest", "uri": catalog}
	}
	for _, property := range properties {
		name, value, _ := strings.Cut(property, "=")
		settings[name] = value
	}
	p, err := shared()
	if err != nil {
		tb.Fatalf("pyiceberg did not start: %v", err)
	}
	output, err := p.run(settings, code)
	if err != nil {
		tb.Fatalf("pyiceberg failed on\n%s\n%v", code, err)
	}
	return strings.TrimSuffix(output, "\n")
}

//go:embed judge.py
var script string

// process serves all tests of a package, because its imports take seconds. It ends when its input is closed.
type process struct {
	mu       sync.Mutex
	requests io.Writer
	answers  *bufio.Reader
}

var shared = sync.OnceValues(func() (*process, error) {
	root, err := testenv.Root()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(filepath.Join(root, "scripts", "pyiceberg"), "-c", script)
	requests, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	answers, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	cmd.Stderr = cmd.Stdout
	return &process{requests: requests, answers: bufio.NewReader(answers)}, cmd.Start()
})

func (p *process) run(catalog map[string]string, code string) (string, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := json.NewEncoder(p.requests).Encode(map[string]any{"Catalog": catalog, "Code": code}); err != nil {
		return "", err
	}
	var log strings.Builder
	for {
		line, err := p.answers.ReadString('\n')
		if err != nil {
			return "", fmt.Errorf("the process has ended: %w\n%s", err, &log)
		}
		text, isAnswer := strings.CutPrefix(line, "answer ")
		if !isAnswer {
			log.WriteString(line)
			continue
		}
		var answer struct{ Output, Error string }
		if err := json.Unmarshal([]byte(text), &answer); err != nil {
			return "", err
		}
		if answer.Error != "" {
			return "", fmt.Errorf("%s%s", &log, answer.Error)
		}
		return answer.Output, nil
	}
}
