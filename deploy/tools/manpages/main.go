// Command manpages writes a man page for each command of tridentd. It reads the output of --help, so the pages describe
// exactly the binary that they are packed with, and the product links no generator.
//
//	manpages BINARY DIR VERSION DATE
package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

type manual struct{ binary, dir, version, date string }

func main() {
	if len(os.Args) != 5 {
		fmt.Fprintln(os.Stderr, "usage: manpages BINARY DIR VERSION DATE")
		os.Exit(2)
	}
	m := manual{binary: os.Args[1], dir: os.Args[2], version: os.Args[3], date: os.Args[4]}
	if err := m.write([]string{"tridentd"}, "exactly-once micro-batch stream processing"); err != nil {
		fmt.Fprintln(os.Stderr, "manpages:", err)
		os.Exit(1)
	}
}

// write writes the pages of a command and of all commands below it.
func (m manual) write(command []string, summary string) error {
	cmd := exec.Command(m.binary, slices.Concat(command[1:], []string{"--help"})...)
	cmd.Env = []string{} // a TRIDENTD_ variable must not change a default
	cmd.Stderr = os.Stderr
	text, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("%s: %w", cmd, err)
	}
	h, err := parseHelp(string(text))
	if err != nil {
		return fmt.Errorf("%s: %w", cmd, err)
	}
	page := m.render(command, summary, h)
	if err := os.WriteFile(filepath.Join(m.dir, pageName(command)+".1"), page, 0o644); err != nil {
		return err
	}
	for _, sub := range h.commands {
		if err := m.write(slices.Concat(command, []string{sub.term}), sub.text); err != nil {
			return err
		}
	}
	return nil
}
