package daemon_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

var (
	fencedBlock = regexp.MustCompile("(?ms)^```(yaml|sql|console)\n(.*?)^```$")
	namedFile   = regexp.MustCompile(`^(?:#|--) (\S+\.(?:yaml|sql))\n`)

	trailingSpaces = regexp.MustCompile(`(?m) +$`) // psql pads its headings
)

// TestTutorialAndRecipes follows the pages that need no server. TestPagesWithPostgres follows the others.
func TestTutorialAndRecipes(t *testing.T) {
	for _, page := range []string{
		"docs/recipes/deduplicate.md", "docs/recipes/top-n.md", "docs/recipes/last-hour.md",
		"docs/recipes/change-a-pipeline.md", "docs/recipes/recover-a-lost-disk.md", "docs/recipes/source-transactions.md",
	} {
		t.Run(page, func(t *testing.T) {
			s := &session{t: t, dir: t.TempDir()}
			s.followPage(page, "DATABASE_URL", s.shell(nil))
		})
	}
}

// followPage saves the blocks of a page that begin with a file name, and runs the commands of its console blocks.
// It compares their output, unless the page shows "…". It leaves out the blocks that match the pattern without, if any.
func (s *session) followPage(page, without string, run func(command string) (output string)) {
	s.t.Helper()
	root, err := testenv.Root()
	if err != nil {
		s.t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(root, page))
	if err != nil {
		s.t.Fatal(err)
	}
	for _, block := range fencedBlock.FindAllStringSubmatch(string(text), -1) {
		if without != "" && regexp.MustCompile(without).MatchString(block[2]) {
			continue
		}
		if name := namedFile.FindStringSubmatch(block[2]); name != nil {
			s.put(name[1], block[2])
		} else if block[1] == "console" {
			s.follow(block[2], run)
		}
	}
	if s.commands == 0 {
		s.t.Error("the page has no command with output to compare")
	}
}

// follow runs the commands of a console block.
func (s *session) follow(block string, run func(command string) (output string)) {
	s.t.Helper()
	for _, step := range strings.Split("\n"+block, "\n$ ")[1:] {
		command, want, _ := strings.Cut(step, "\n")
		if strings.HasSuffix(command, "<<EOF") {
			command, want = step, ""
		}
		output := trailingSpaces.ReplaceAllString(run(command), "")
		want = strings.TrimRight(want, "\n")
		if want == "" || want == "…" {
			continue
		}
		s.commands++
		if got := strings.TrimRight(output, "\n"); got != want {
			s.t.Errorf("%s prints\n%s\nthe page shows\n%s", command, got, want)
		}
	}
}

// shell returns a function that runs a command with these further variables. The command must succeed.
func (s *session) shell(env []string) func(command string) (output string) {
	return func(command string) string {
		s.t.Helper()
		var stdout, stderr bytes.Buffer
		cmd := s.shellCommand(command, env)
		cmd.Stdout, cmd.Stderr = &stdout, &stderr
		if err := cmd.Run(); err != nil {
			s.t.Fatalf("%s: %v\n%s%s", command, err, &stdout, &stderr)
		}
		return stdout.String()
	}
}

func (s *session) shellCommand(command string, env []string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), "sh", "-c", command)
	cmd.Dir = s.dir
	cmd.Env = slices.Concat(os.Environ(), []string{"TRIDENTD_LISTEN=off"}, env)
	return cmd
}
