package inputs_test

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }

const payments = `
CREATE TABLE payments (id int NOT NULL, amount int) WITH (connector = 'http');
CREATE MATERIALIZED VIEW total AS SELECT count(id) AS n, sum(amount) AS amount FROM payments;
`

// answer is a response. Its status is 0 if there was none.
type answer struct {
	status int
	header http.Header
	body   string
}

// post sends a body with the given pairs of header names and values.
func post(t *testing.T, url, body string, headers ...string) answer {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		return answer{body: err.Error()}
	}
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return answer{body: err.Error()}
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return answer{body: err.Error()}
	}
	return answer{resp.StatusCode, resp.Header, strings.Join(strings.Fields(string(text)), " ")}
}

func (a answer) is(t *testing.T, status int, texts ...string) answer {
	t.Helper()
	lacks := func(text string) bool { return !strings.Contains(strings.ReplaceAll(a.body, `": `, `":`), text) }
	if a.status != status || slices.ContainsFunc(texts, lacks) {
		t.Errorf("got %d %s, want %d with %q", a.status, a.body, status, texts)
	}
	return a
}

func start(j *e2e.Job, flags ...string) *e2e.Pod {
	j.T.Helper()
	return j.Holding(append(flags, "--pg-listen", "127.0.0.1:0")...)
}

func sourceURL(p *e2e.Pod, name string) string { return p.URL + "/api/v1/sources/" + name }

// pay posts to the table payments.
func pay(p *e2e.Pod, body string, headers ...string) answer {
	return post(p.T, sourceURL(p, "payments"), body, headers...)
}

// hasNow checks the result of a query that waits for all acknowledged records.
func hasNow(j *e2e.Job, query string, want ...string) {
	j.T.Helper()
	if answer := e2e.ReadAfter(j.T, j.Session(), "now", "SELECT 1"); answer != "1" {
		j.T.Fatal(answer)
	}
	got := j.Succeeds("query", "--sql", query, "--format", "csv")
	if rows := strings.Split(strings.TrimSpace(got), "\n")[1:]; !slices.Equal(rows, want) {
		j.T.Errorf("%s: %q, want %q", query, rows, want)
	}
}

func verifies(j *e2e.Job) {
	j.T.Helper()
	if code, out := j.Verify(); code != 0 {
		j.T.Error(out)
	}
}
