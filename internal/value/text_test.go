package value

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestTimesAreWrittenAsPackageTimeWritesThem(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nanos := rapid.Int64Range(0, 1e9-1).Draw(t, "nanoseconds")
		nanos -= nanos % rapid.SampledFrom([]int64{1, 10, 1e3, 1e6, 1e8, 1e9}).Draw(t, "unit")
		at := time.Unix(rapid.Int64Range(firstSecond, lastSecond).Draw(t, "seconds"), nanos).UTC()
		v, err := FromTime(at)
		if got, want := string(AppendText(nil, v)), at.Format(time.RFC3339Nano); err != nil || got != want {
			t.Fatalf("got %s, %v; want %s", got, err, want)
		}
	})
}

func TestEachByteIsEscapedWhereverItStands(t *testing.T) {
	for c := range 256 {
		for at := range 17 {
			s := strings.Repeat("a", at) + string([]byte{byte(c)}) + strings.Repeat("b", 16-at)
			var got string
			text := AppendJSON(nil, StringOf(s))
			if err := json.Unmarshal(text, &got); err != nil || got != strings.ToValidUTF8(s, "\ufffd") ||
				strings.ToValidUTF8(string(text), "") != string(text) {
				t.Fatalf("%q is written as %q: %v", s, text, err)
			}
		}
	}
}
