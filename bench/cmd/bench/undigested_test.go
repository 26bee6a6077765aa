package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestUndigestedFitsTheEngine(t *testing.T) {
	root, err := testenv.Root()
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(root, digestFile))
	if err != nil {
		t.Fatal(err)
	}
	edited, err := undigested(string(text))
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(edited, "xxhash.Sum64(") {
		t.Errorf("bytes are still hashed:\n%s", edited)
	}
	if _, err := undigested(edited); err == nil {
		t.Error("a file with nothing to edit was taken")
	}
}
