package e2e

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

// Terminal is a directory in which a test follows a page of the manual, as a reader would.
type Terminal struct {
	T        *testing.T
	Dir      string
	Commands int // how many have run
}

// Put writes a file.
func (s *Terminal) Put(name, text string) {
	s.T.Helper()
	if err := os.WriteFile(filepath.Join(s.Dir, name), []byte(text), 0o600); err != nil {
		s.T.Fatal(err)
	}
}

// Read returns the content of a file.
func (s *Terminal) Read(name string) string {
	s.T.Helper()
	b, err := os.ReadFile(filepath.Join(s.Dir, name))
	if err != nil {
		s.T.Fatal(err)
	}
	return string(b)
}

// Move renames a file or a directory.
func (s *Terminal) Move(from, to string) {
	s.T.Helper()
	if err := os.Rename(filepath.Join(s.Dir, from), filepath.Join(s.Dir, to)); err != nil {
		s.T.Fatal(err)
	}
}

var (
	fencedBlock = regexp.MustCompile("(?ms)^```(yaml|sql|console)\n(.*?)^```$")
	namedFile   = regexp.MustCompile(`^(?:#|--) (\S+\.(?:yaml|sql))\n`)

	trailingSpaces = regexp.MustCompile(`(?m) +$`) // psql pads its headings
)

// FollowPage saves the blocks of a page that begin with a file name, and runs the commands of its console blocks. It
// compares their output, unless the page shows "…". It leaves out the blocks that match the pattern without, if any.
func (s *Terminal) FollowPage(page, without string, run func(command string) (output string)) {
	s.T.Helper()
	root, err := testenv.Root()
	if err != nil {
		s.T.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(root, page))
	if err != nil {
		s.T.Fatal(err)
	}
	s.FollowText(string(text), without, run)
}

// FollowText is FollowPage for the text of a page.
func (s *Terminal) FollowText(text, without string, run func(command string) (output string)) {
	s.T.Helper()
	for _, block := range fencedBlock.FindAllStringSubmatch(text, -1) {
		if without != "" && regexp.MustCompile(without).MatchString(block[2]) {
			continue
		}
		if name := namedFile.FindStringSubmatch(block[2]); name != nil {
			s.Put(name[1], block[2])
		} else if block[1] == "console" {
			s.follow(block[2], run)
		}
	}
	if s.Commands == 0 {
		s.T.Error("the page has no command with output to compare")
	}
}

// follow runs the commands of a console block.
func (s *Terminal) follow(block string, run func(command string) (output string)) {
	s.T.Helper()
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
		s.Commands++
		if got := strings.TrimRight(output, "\n"); got != want {
			s.T.Errorf("%s prints\n%s\nthe page shows\n%s", command, got, want)
		}
	}
}

// Shell returns a function that runs a command with these further variables. The command must succeed.
func (s *Terminal) Shell(env []string) func(command string) (output string) {
	return func(command string) string {
		s.T.Helper()
		var stdout, stderr bytes.Buffer
		cmd := s.ShellCommand(command, env)
		cmd.Stdout, cmd.Stderr = &stdout, &stderr
		if err := cmd.Run(); err != nil {
			s.T.Fatalf("%s: %v\n%s%s", command, err, &stdout, &stderr)
		}
		return stdout.String()
	}
}

// ShellCommand prepares a shell command with further variables.
func (s *Terminal) ShellCommand(command string, env []string) *exec.Cmd {
	cmd := exec.CommandContext(s.T.Context(), "sh", "-c", command)
	cmd.Dir = s.Dir
	cmd.Env = slices.Concat(os.Environ(), []string{"TRIDENTD_LISTEN=off"}, env)
	return cmd
}
