package daemon_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

var (
	fencedBlock = regexp.MustCompile("(?ms)^```(yaml|sql|console)\n(.*?)^```$")
	namedFile   = regexp.MustCompile(`^(?:#|--) (\S+\.(?:yaml|sql))\n`)
)

// TestTutorialAndRecipes follows each page in an empty directory. It saves the blocks that begin with a file name,
// runs the commands of the console blocks in a shell, and compares their output exactly, unless the page shows "…".
func TestTutorialAndRecipes(t *testing.T) {
	root, err := testenv.Root()
	if err != nil {
		t.Fatal(err)
	}
	for _, page := range []string{
		"README.md", "docs/tutorial.md", "docs/recipes/deduplicate.md", "docs/recipes/top-n.md",
		"docs/recipes/change-a-pipeline.md", "docs/recipes/recover-a-lost-disk.md", "docs/recipes/source-transactions.md",
	} {
		t.Run(page, func(t *testing.T) {
			text, err := os.ReadFile(filepath.Join(root, page))
			if err != nil {
				t.Fatal(err)
			}
			env := append(os.Environ(), "TRIDENTD_LISTEN=off")
			if bytes.Contains(text, []byte("KAFKA_BROKERS")) {
				cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
				if err != nil {
					t.Fatal(err)
				}
				defer cluster.Close()
				env = append(env, "KAFKA_BROKERS="+cluster.ListenAddrs()[0])
			}
			s := &session{t: t, dir: t.TempDir()}
			for _, block := range fencedBlock.FindAllStringSubmatch(string(text), -1) {
				if name := namedFile.FindStringSubmatch(block[2]); name != nil {
					s.put(name[1], block[2])
				} else if block[1] == "console" {
					s.follow(block[2], env)
				}
			}
			if s.commands == 0 {
				t.Error("the page has no command with output to compare")
			}
		})
	}
}

// follow runs the commands of a console block, all of which must succeed.
func (s *session) follow(block string, env []string) {
	s.t.Helper()
	for _, step := range strings.Split("\n"+block, "\n$ ")[1:] {
		command, want, _ := strings.Cut(step, "\n")
		if strings.HasSuffix(command, "<<EOF") {
			command, want = step, ""
		}
		var stdout, stderr bytes.Buffer
		cmd := exec.CommandContext(s.t.Context(), "sh", "-c", command)
		cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = s.dir, env, &stdout, &stderr
		if err := cmd.Run(); err != nil {
			s.t.Fatalf("%s: %v\n%s%s", command, err, &stdout, &stderr)
		}
		want = strings.TrimRight(want, "\n")
		if want == "" || want == "…" {
			continue
		}
		s.commands++
		if got := strings.TrimRight(stdout.String(), "\n"); got != want {
			s.t.Errorf("%s prints\n%s\nthe page shows\n%s", command, got, want)
		}
	}
}
