package cli_test

import (
	"bufio"
	"context"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/filesink"
)

// serve runs the program until the test ends, and returns its URL.
func (p *program) serve() string {
	ctx, cancel := context.WithCancel(context.Background())
	logs, w := io.Pipe()
	done := make(chan int)
	go func() {
		code := cli.Execute(ctx, []string{"run", "--data", p.data()}, io.Discard, w, p.pipeline())
		w.Close()
		done <- code
	}()
	p.t.Cleanup(func() {
		cancel()
		if code := <-done; code != 0 {
			p.t.Errorf("run: exit code %d", code)
		}
	})
	defer func() { go io.Copy(io.Discard, logs) }()
	var seen string
	for lines := bufio.NewScanner(logs); lines.Scan(); seen += lines.Text() + "\n" {
		if url := regexp.MustCompile(`http://[\d.:]+`).FindString(lines.Text()); url != "" {
			return url
		}
	}
	p.t.Fatalf("run ended:\n%s", seen)
	return ""
}

func TestCommandsWithServer(t *testing.T) {
	tokenFile := func(token string) string {
		path := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(path, []byte(token+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	operator, reader := tokenFile("operator-0123456789"), tokenFile("reader-0123456789ab")
	p := fromFiles(t)
	p.feed("a", "bb", "a")
	p.run()
	p.feed("a")
	p.run()
	t.Setenv("TRIDENTD_LISTEN", "127.0.0.1:0")
	t.Setenv("TRIDENTD_TOKEN_FILE", operator)
	t.Setenv("TRIDENTD_READ_TOKEN_FILE", reader)
	t.Setenv("TRIDENTD_SERVER", p.serve())
	// The client has no pipeline.
	remote := func(want int, args ...string) string {
		t.Helper()
		var out, errs strings.Builder
		if code := cli.Execute(t.Context(), args, &out, &errs); code != want {
			t.Fatalf("%q: exit code %d, want %d\n%s%s", args, code, want, &out, &errs)
		}
		if want != 0 {
			return errs.String()
		}
		return out.String()
	}
	for deadline := time.Now().Add(time.Minute); !strings.Contains(remote(0, "status"), "\nready"); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the pipeline is not ready")
		}
	}
	for _, c := range []struct {
		code       int
		args, want string
	}{
		{1, "pause --token-file " + reader, "needs the operator role"},
		{1, "status --token-file " + tokenFile("unknown-0123456789"), "missing or wrong"},
		{0, "pause", "words is paused at txid 2"},
		{0, "status --token-file " + reader, "ready; paused until cli.test resume"},
		{0, "status --format json", `"paused": true`},
		{0, "resume", "words has resumed"},
		{0, "savepoint create --name one", "one"},
		{2, "savepoint create --name one", "one"},
		{0, "doctor", "committed txid 2"},
		{0, "lag", "2.txt"},
		{0, "explain counts a --format csv", "update,n=2,n=3,"},
		{2, "explain counts", "one value for each key column"},
		{2, "query count", "did you mean counts"},
		{2, "query --call total", "total"},
		{2, "diff counts 9", "txid 9"},
		{2, "query counts --server http://localhost --at-txid 1", "--at-txid cannot be used with --server"},
		{2, "status " + p.data() + " --server http://localhost", "cannot be used with --server"},
		{2, "query " + p.data() + " counts", "name the pipeline's file"},
		{2, "deadletters", "words has no dead letters"},
		{2, "deadletters --reinject --server http://localhost", "--reinject cannot be used with --server"},
		{2, "status words.yaml --server http://localhost", "words.yaml cannot be used with --server"},
	} {
		if got := remote(c.code, strings.Fields(c.args)...); !strings.Contains(got, c.want) {
			t.Errorf("%s printed\n%s\nwant %q in it", c.args, got, c.want)
		}
	}
	t.Chdir(filepath.Dir(p.data()))
	if got := remote(2, "query", filepath.Base(p.data()), "counts"); !strings.Contains(got, "name the pipeline's file") {
		t.Errorf("the name of a data directory was sent to the server: %s", got)
	}
	// --data overrides TRIDENTD_SERVER.
	for _, command := range []string{"query counts", "ledger --wide", "diff counts 1", "explain counts a", "offsets show", "savepoint list"} {
		local, _ := p.exits(0, strings.Fields(command)...)
		if got := remote(0, strings.Fields(command)...); got != local || strings.Count(got, "\n") < 2 {
			t.Errorf("%s printed\n%s\nand with the data directory\n%s", command, got, local)
		}
	}
}

func TestDeadLettersWithServer(t *testing.T) {
	p := fromFiles(t, engine.DeadLetters(filesink.DeadLetters(t.TempDir())), engine.WithDeadLimit(engine.DeadLimit{Count: 9}))
	words := p.source
	p.source = func(pl *engine.Pipeline) engine.Stream[string] {
		return words(pl).Filter(func(w string) bool {
			if strings.HasPrefix(w, "bad") {
				panic(w[:4])
			}
			return true
		})
	}
	p.feed("a", "bad1", "bad2\xff", "bad3")
	p.run()
	t.Setenv("TRIDENTD_LISTEN", "127.0.0.1:0")
	url := p.serve()
	for flags, letters := range map[string]int{"--format json": 3, "--format csv": 3, "--format json --cause bad2": 1} {
		list := func(more ...string) string {
			var out, errs strings.Builder
			args := append(strings.Fields("deadletters "+flags), more...)
			if code := cli.Execute(t.Context(), args, &out, &errs, p.pipeline()); code != 0 {
				t.Fatalf("%q: exit code %d: %s", args, code, &errs)
			}
			return out.String()
		}
		if got, want := list("--server", url), list(); got != want || strings.Count(got, "1.txt") < letters {
			t.Errorf("%s printed\n%s\nand without --server\n%s", flags, got, want)
		}
	}
}

func TestFlagsOverrideVariables(t *testing.T) {
	p := fromFiles(t)
	p.feed("a")
	t.Setenv("TRIDENTD_PROCS", "many")
	if _, stderr := p.exits(2, "run"); !strings.Contains(stderr, `TRIDENTD_PROCS="many"`) {
		t.Errorf("the error does not name the variable: %s", stderr)
	}
	t.Setenv("TRIDENTD_UNTIL", "caught-up")
	t.Setenv("TRIDENTD_LISTEN", "off")
	p.exits(0, "run", "--procs", "1")
	p.holds("a,1", "counts")
}
