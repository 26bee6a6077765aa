package dirswap

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tridentd/tridentd/pebblestate"
)

// Windows and some file systems cannot exchange directories, so both ways must leave the same result.
func TestInstallKeepsTheOldDirectory(t *testing.T) {
	for name, install := range map[string]func(*Swap) error{
		"preferred":   func(s *Swap) error { return s.Install(".x") },
		"two renames": func(s *Swap) error { return s.installByRenames(s.Staging(), ".x") },
	} {
		t.Run(name, func(t *testing.T) {
			fill := func(dir, text string) error {
				if err := os.Mkdir(dir, 0o750); err != nil {
					return err
				}
				return os.WriteFile(filepath.Join(dir, "which"), []byte(text), 0o600)
			}
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			dir := filepath.Join(t.TempDir(), "p")
			must(fill(dir, "old"))
			s, err := New(dir, t.Logf)
			must(err)
			must(s.Begin(t.Context(), true))
			must(s.Stage(func(dir string) error { return fill(dir, "new") }))
			must(install(s))
			must(s.Unlock())

			aside, err := pebblestate.Aside(dir)
			if err != nil || len(aside) != 1 || filepath.Ext(aside[0]) != ".x" {
				t.Fatalf("next to the data directory: %q, %v", aside, err)
			}
			for dir, want := range map[string]string{dir: "new", aside[0]: "old"} {
				if got, err := os.ReadFile(filepath.Join(dir, "which")); string(got) != want {
					t.Errorf("%s holds %q, want %q: %v", dir, got, want, err)
				}
			}
		})
	}
}
