package server

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestTokenFileSavedOnWindows(t *testing.T) {
	path := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(path, []byte("\uFEFF0123456789abcdef\r\n# old\r\n\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadTokens(path); err != nil || !slices.Equal(got, []string{"0123456789abcdef"}) {
		t.Errorf("tokens %q, error %v", got, err)
	}
}
