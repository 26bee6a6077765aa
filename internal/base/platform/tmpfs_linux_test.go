package platform

import (
	"os"
	"testing"
)

func TestInMemory(t *testing.T) {
	for path, want := range map[string]bool{"/dev/shm": true, "/proc": false} {
		f, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := InMemory(f.Fd()); got != want {
			t.Errorf("%s: got %t, want %t", path, got, want)
		}
		f.Close()
	}
}
