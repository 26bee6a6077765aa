// Command affected prints the packages whose tests can be affected by the differences between a commit and the working
// tree, including files that git does not track yet. scripts/test --since uses it.
//
//	go run ./scripts/affected -tags realsql HEAD
//
// Run it in the root of the repository. It follows imports exactly, but recognizes the tests that read other directories
// only by patterns in their source.
package main

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

func main() {
	tags := flag.String("tags", "", "the build tags of the tests")
	flag.Parse()
	if flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "usage: affected [-tags TAGS] COMMIT")
		os.Exit(2)
	}
	paths, err := affectedSince(flag.Arg(0), *tags)
	if err != nil {
		fmt.Fprintln(os.Stderr, "affected:", err)
		os.Exit(1)
	}
	for _, path := range paths {
		fmt.Println(path)
	}
}

// affectedSince returns the import paths of the packages whose tests the changes since a commit can affect.
func affectedSince(commit, tags string) ([]string, error) {
	files, err := changedFiles(commit)
	if err != nil {
		return nil, err
	}
	m, err := loadModule(tags)
	if err != nil {
		return nil, err
	}
	return m.affectedBy(files), nil
}

// changedFiles returns the paths of the files that were added, changed or deleted. A renamed file has both its paths.
func changedFiles(commit string) ([]string, error) {
	tracked, err := output("git", "diff", "--name-only", "--no-renames", "--relative", "-z", commit, "--")
	if err != nil {
		return nil, err
	}
	untracked, err := output("git", "ls-files", "--others", "--exclude-standard", "-z")
	if err != nil {
		return nil, err
	}
	return strings.FieldsFunc(string(tracked)+string(untracked), func(r rune) bool { return r == 0 }), nil
}

func output(name string, args ...string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.Command(name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w\n%s", name, args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, nil
}
