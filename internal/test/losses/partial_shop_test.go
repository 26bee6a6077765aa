package losses

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/daemon"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// topicShop is a pipeline file over the topics orders and prices.
type topicShop struct {
	t         *testing.T
	kafka     *kfake.Cluster
	dir, file string
}

func newTopicShop(t *testing.T, file, text string) *topicShop {
	s := &topicShop{t: t, kafka: must(kfake.NewCluster(kfake.NumBrokers(1))), dir: t.TempDir()}
	t.Cleanup(s.kafka.Close)
	s.file = filepath.Join(s.dir, file)
	must(0, s.kafka.CreateTopic("orders", 1, nil))
	must(0, s.kafka.CreateTopic("prices", 1, map[string]string{"cleanup.policy": "compact"}))
	s.write(text)
	return s
}

func (s *topicShop) write(text string) {
	must(0, os.WriteFile(s.file, []byte(strings.ReplaceAll(text, "BROKER", s.kafka.ListenAddrs()[0])), 0o600))
}

func (s *topicShop) send(topic, key, value string) {
	client := must(kgo.NewClient(kgo.SeedBrokers(s.kafka.ListenAddrs()...)))
	defer client.Close()
	must(0, client.ProduceSync(s.t.Context(), &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value)}).FirstErr())
}

// order sends an order with an event time such as 09:30.
func (s *topicShop) order(at string, units int) {
	s.send("orders", "tea", fmt.Sprintf(`{"item":"tea","units":%d,"at":"2020-01-01T%s:00Z"}`, units, at))
}

func (s *topicShop) price(cents int) {
	s.send("prices", "tea", fmt.Sprintf(`{"item":"tea","cents":%d}`, cents))
}

func (s *topicShop) execute(command string, args ...string) (stdout, stderr string, status int) {
	var out, log bytes.Buffer
	all := slices.Concat(strings.Fields(command), []string{s.file, "--data", filepath.Join(s.dir, "data")}, args)
	status = daemon.Execute(s.t.Context(), all, &out, &log)
	return out.String(), log.String(), status
}

// do runs a command that must succeed, and returns its messages.
func (s *topicShop) do(command string, args ...string) string {
	s.t.Helper()
	_, stderr, status := s.execute(command, args...)
	if status != 0 {
		s.t.Fatalf("%s %v: status %d\n%s", command, args, status, stderr)
	}
	return stderr
}

func (s *topicShop) run(args ...string) {
	s.t.Helper()
	s.do("run", append(args, "--until", "caught-up", "--listen", "off")...)
}

// expect compares the rows of a query, separated by spaces.
func (s *topicShop) expect(query, want string) {
	s.t.Helper()
	stdout, stderr, status := s.execute("query", "--sql", query, "--format", "csv")
	_, rows, _ := strings.Cut(stdout, "\n")
	if got := strings.Join(strings.Fields(rows), " "); got != want || status != 0 {
		s.t.Errorf("%s: got %q, want %q\n%s", query, got, want, stderr)
	}
}

func (s *topicShop) expectMarks(want string) {
	s.t.Helper()
	s.expect("SELECT name, history FROM tridentd.views WHERE as_written_since <= now() ORDER BY name", want)
}

// expectPublished compares the totals that the file sink has got.
func (s *topicShop) expectPublished(want ...int) {
	s.t.Helper()
	var got []int
	for _, file := range must(filepath.Glob(filepath.Join(s.dir, "out", "*.jsonl"))) {
		for line := range bytes.Lines(must(os.ReadFile(file))) {
			var row struct{ Total int }
			must(0, json.Unmarshal(line, &row))
			got = append(got, row.Total)
		}
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("the sink has %v, want %v", got, want)
	}
}

func says(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}
