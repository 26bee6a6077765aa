package keys_test

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

type skewedOrder struct {
	ID       int64     `json:"id"`
	Customer string    `json:"customer"`
	Shop     int64     `json:"shop"`
	At       time.Time `json:"at"`
}

const (
	// orders is enough that most rows are not sampled.
	orders = 2000
	// whale is the customer of every second order. All others have one order each.
	whale = "whale@example.com"
	// tolerance is six standard errors of an estimate.
	tolerance = 0.1
)

// orderLines returns the orders in JSON. Three shops have equally many, and the times span several windows of a minute.
func orderLines() (lines []string) {
	for n := range int64(orders) {
		o := skewedOrder{ID: n, Customer: whale, Shop: n % 3, At: time.Unix(1_600_000_000+n/4, 0).UTC()}
		if n%2 == 1 {
			o.Customer = fmt.Sprint("c", n)
		}
		line, err := json.Marshal(o)
		if err != nil {
			panic(err)
		}
		lines = append(lines, string(line))
	}
	return lines
}

// operatorsOf returns the operators that status --format json prints, or nil if the job does not answer.
func operatorsOf(j *e2e.Job) []server.OperatorStats {
	j.T.Helper()
	code, out, _ := j.Command("status", "--format", "json")
	if code != 0 {
		return nil
	}
	var report struct{ Operators []server.OperatorStats }
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		j.T.Fatal(err)
	}
	return report.Operators
}

// awaitRecords waits until the sources together have counted n records, and returns the operators.
func awaitRecords(j *e2e.Job, n int64) (all []server.OperatorStats) {
	j.T.Helper()
	j.Eventually(func() bool {
		all = operatorsOf(j)
		var read int64
		for _, op := range all {
			if op.Kind == "source" {
				read += op.RowsIn
			}
		}
		return read == n
	})
	return all
}

// runOrders starts a job over its file orders.jsonl, and returns the operators once that many sources have read it.
func runOrders(j *e2e.Job, sources int64) []server.OperatorStats {
	j.T.Helper()
	j.Put("orders.jsonl", e2e.Lines(orderLines()...))
	j.Succeeds("validate")
	j.Start()
	return awaitRecords(j, sources*orders)
}

func keyText(k *server.HotKey) string {
	var terms []string
	for _, part := range k.Key {
		text := "<null>"
		if part.Value != nil {
			text = *part.Value
		}
		terms = append(terms, part.Column+"="+text)
	}
	return strings.Join(terms, " ")
}

// wantHotKeys checks that exactly the operators in want have a hot key, with half of their rows. name names an operator.
func wantHotKeys(t *testing.T, all []server.OperatorStats, name func(server.OperatorStats) string, want map[string]string) {
	t.Helper()
	found := map[string]bool{}
	for _, op := range all {
		k := op.HotKey
		if k == nil {
			continue
		}
		found[name(op)] = true
		if keyText(k) != want[name(op)] || math.Abs(k.Fraction-0.5) > tolerance {
			t.Errorf("%s: %s (%s), want half with %q", name(op), k.Message, keyText(k), want[name(op)])
		}
	}
	for operator := range want {
		if !found[operator] {
			t.Errorf("%s has no hot key", operator)
		}
	}
	if t.Failed() {
		for _, op := range all {
			t.Logf("%s has %d rows", name(op), op.RowsIn)
		}
	}
}

func byName(op server.OperatorStats) string    { return op.Name }
func byPurpose(op server.OperatorStats) string { return op.Serves + ": " + op.Role }

// execute runs a command line that must succeed, and returns all that it has printed.
func execute(t *testing.T, args ...string) string {
	t.Helper()
	var out e2e.LockedBuffer
	if code := daemon.Execute(t.Context(), args, &out, &out); code != 0 {
		t.Fatalf("%q: exit %d\n%s", args, code, out.String())
	}
	return out.String()
}
