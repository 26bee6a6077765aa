package file

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestFindFeeds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var data []byte
		var got, want []int
		longest := rapid.SampledFrom([]int{0, 3, 200}).Draw(t, "longest")
		for range rapid.IntRange(0, 300).Draw(t, "lines") {
			data = append(data, strings.Repeat("\x8a", rapid.IntRange(0, longest).Draw(t, "size"))+"\n"...)
			want = append(want, len(data)-1)
		}
		data = append(data, strings.Repeat("x", rapid.IntRange(0, 70).Draw(t, "rest"))...)
		room := rapid.IntRange(1, 150).Draw(t, "room")
		feeds := make([]uint32, room+1)
		for from := 0; from < len(data); {
			n, done := findFeeds(feeds[:room], data[from:])
			if done == 0 || feeds[room] != 0 {
				t.Fatalf("done is %d, and the entry after the last is %d", done, feeds[room])
			}
			for _, feed := range feeds[:n] {
				got = append(got, from+int(feed))
			}
			from += done
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}
