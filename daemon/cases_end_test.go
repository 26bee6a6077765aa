package daemon_test

import (
	"io"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

// TestReaderThatHangs: somebody who reads a large state and stops reading doesn't keep the pipeline from an orderly end.
func TestReaderThatHangs(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, e2e.LinesFile)
	var lines strings.Builder
	for i := range 60_000 {
		lines.WriteString(strings.Repeat("x", 200) + string(rune('a'+i%26)) + time.Duration(i).String() + "\n")
	}
	j.Put("lines.txt", lines.String())
	j.Run(0)
	p := j.Spawn("run", "--listen", "127.0.0.1:0", "--log-level", "info")
	var addr string
	j.Await("its address", func(st *server.Status) bool {
		addr = st.Listen
		return st.Ready && addr != ""
	})
	resp, err := http.Get("http://" + addr + "/api/v1/states/counts")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if _, err := io.ReadFull(resp.Body, make([]byte, 1)); err != nil { // and no more
		t.Fatal(err)
	}
	p.Signal(syscall.SIGTERM)
	if code := p.Exit(e2e.StopLimit); code != 0 {
		t.Errorf("exit %d\n%s", code, p.Log.String())
	}
	p.InOrder()
}

// TestHold: with --on-stop hold the process stays up after a stop for good, be it while it runs or before it could begin,
// says why, and ends when it is asked to, with the code of the stop.
func TestHold(t *testing.T) {
	t.Parallel()
	held := func(t *testing.T, j *e2e.Job, cause string, end func(p *e2e.Process)) {
		t.Helper()
		p := j.Spawn("run", "--listen", "127.0.0.1:0", "--on-stop", "hold")
		var addr string
		j.Await("the cause", func(st *server.Status) bool {
			addr = st.Listen
			return !st.Ready && st.Failing && st.LastError != nil && strings.Contains(strings.Join(st.Reasons, " "), cause) && addr != ""
		})
		for path, want := range map[string]int{
			"/healthz": http.StatusOK, "/readyz": http.StatusServiceUnavailable,
			"/readyz?migrating=ok": http.StatusServiceUnavailable,
		} {
			resp, err := http.Get("http://" + addr + path)
			if err != nil {
				t.Fatal(err)
			}
			body, err := io.ReadAll(resp.Body)
			resp.Body.Close()
			if err != nil || resp.StatusCode != want || want != http.StatusOK && !strings.Contains(string(body), cause) {
				t.Errorf("%s: %s %q, %v", path, resp.Status, body, err)
			}
		}
		// Until the store is closed, its other readers are asked to come again.
		j.Eventually(func() bool { return strings.Contains(p.Log.String(), "staying up until shut down") })
		end(p)
		if code := p.Exit(e2e.StopLimit); code != 4 {
			t.Errorf("exit %d, want 4\n%s", code, p.Log.String())
		}
	}
	signal := func(p *e2e.Process) { p.Signal(syscall.SIGTERM) }
	t.Run("a bad record, a signal", func(t *testing.T) {
		t.Parallel()
		j := e2e.NewJob(t, nil, strings.Replace(e2e.LinesFile, "decode: string", "decode: json\n    types: {value: int}", 1))
		j.Put("lines.txt", "{\"value\":1}\n")
		j.Run(0)
		j.Put("lines.txt", "{\"value\":1}\nno JSON\n")
		held(t, j, "lines.txt", func(p *e2e.Process) {
			// What it left can be looked at, and kept.
			for _, args := range [][]string{{"query", "counts"}, {"ledger"}, {"replay", "--verify"}} {
				if code, out, errs := j.Command(args...); code != 0 || len(args) > 1 && out == "" {
					t.Errorf("%v beside it: exit %d\n%s%s", args, code, out, errs)
				}
			}
			signal(p)
		})
	})
	t.Run("a damaged store, the socket", func(t *testing.T) {
		t.Parallel()
		j := e2e.NewJob(t, nil, e2e.LinesFile)
		j.Put("lines.txt", "a\n")
		j.Run(0)
		if err := os.Remove(e2e.CurrentManifest(t, j.Store())); err != nil {
			t.Fatal(err)
		}
		held(t, j, "MANIFEST", func(*e2e.Process) {
			c, err := server.Dial(j.Store())
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			if err := c.Stop(t.Context()); err != nil {
				t.Error(err)
			}
		})
	})
}
