package aggcell

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"github.com/tridentd/tridentd/internal/base/value"
)

func TestMergeAllEqualsMergingOneByOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		kinds := rapid.SliceOfN(rapid.SampledFrom([]string{"collect", "variance", "max_by", "last_n"}), 1, 4).Draw(t, "kinds")
		rows := make([][]byte, rapid.IntRange(1, 6).Draw(t, "rows"))
		for i := range rows {
			for _, kind := range kinds {
				v := value.FloatOf(rapid.Float64Range(-1e6, 1e6).Draw(t, "value"))
				if kind == "collect" {
					rows[i] = AppendCollect(rows[i], []value.Value{v, v}[:rapid.IntRange(0, 2).Draw(t, "values")])
					continue
				}
				feed, err := NewFeed(kind, "float", "2", false)
				if err == nil {
					err = feed.Add(v, v)
				}
				if err != nil {
					t.Fatal(err)
				}
				rows[i] = feed.Append(rows[i])
			}
		}
		if rapid.IntRange(0, 4).Draw(t, "corrupt") == 0 {
			row := &rows[rapid.IntRange(0, len(rows)-1).Draw(t, "row")]
			*row = append(*row, 0)[:rapid.IntRange(0, len(*row)+1).Draw(t, "length")]
		}
		want, wantErr := rows[0], error(nil)
		for i := 1; i < len(rows) && wantErr == nil; i++ {
			want, wantErr = Merge(nil, want, rows[i])
		}
		if got, err := MergeAll(Merge, rows); (err != nil) != (wantErr != nil) || err == nil && !bytes.Equal(got, want) {
			t.Fatalf("got %x, %v; want %x, %v", got, err, want, wantErr)
		}
	})
}
