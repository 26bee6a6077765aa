package lake

import "testing"

func TestBuffersFitTheMemory(t *testing.T) {
	for dir, want := range map[string]int{"/lake/data/": 16, "file:///lake/data/": 16, "s3://lake/data/": 1} {
		if got := maxOpenFiles(32<<20, 3, dir); got != want {
			t.Errorf("%d files are open in %s, want %d", got, dir, want)
		}
	}
	for _, columns := range []int{1, 30, 300} {
		if total := int64(columns) * readBufferBytes(columns); total > 4<<20 {
			t.Errorf("the buffers of %d columns take %d bytes", columns, total)
		}
	}
}
