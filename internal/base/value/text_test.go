package value

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"math"
	"strconv"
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
		for n := range 20 * 20 {
			s := strings.Repeat("a", n/20) + string([]byte{byte(c)}) + strings.Repeat("b", n%20)
			var got string
			text := AppendJSON(make([]byte, 0, 32), StringOf(s))
			if err := json.Unmarshal(text, &got); err != nil || got != strings.ToValidUTF8(s, "\ufffd") ||
				strings.ToValidUTF8(string(text), "") != string(text) {
				t.Fatalf("%q is written as %q: %v", s, text, err)
			}
		}
	}
}

func TestTimeWriterDoesNotDependOnThePreviousTime(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var w TimeWriter
		around := rapid.SampledFrom([]int64{0, 1_772_323_200e9, math.MinInt64, math.MaxInt64}).Draw(t, "around")
		for range 20 {
			at := Instant{Nanos: around + rapid.Int64Range(-70e9, 70e9).Draw(t, "nanoseconds")}
			at.Era = rapid.SampledFrom([]int8{0, 0, 0, 1, -1}).Draw(t, "era")
			if got, want := string(w.Append(nil, at)), at.Time().UTC().Format(time.RFC3339Nano); got != want {
				t.Fatalf("got %s, want %s", got, want)
			}
		}
	})
}

func TestTimesAreEncodedAsVarints(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		bits := int64(rapid.Uint64().Draw(t, "bits") * 0x9e3779b97f4a7c15)
		for shift := range 12 {
			nanos := bits >> shift
			got := AppendBinaryTime(nil, nanos)
			v, rest, err := DecodeBinary(append(got, 0xff))
			if !bytes.Equal(got, binary.AppendVarint([]byte{binTime}, nanos)) || err != nil || v.Nanos() != nanos || len(rest) != 1 {
				t.Fatalf("%d: %x is read as %v, %v", nanos, got, v, err)
			}
		}
	})
}

func TestKeysOfStringsEscapeEachZero(t *testing.T) {
	for n := range 20 * 20 {
		for _, c := range []string{"\x00", "\x01", "\x80"} {
			s := strings.Repeat("a", n/20) + c + strings.Repeat("\x01", n%20)
			want := "\x20" + strings.ReplaceAll(s, "\x00", "\x00\xff") + "\x00\x01"
			if got := AppendKeyString(make([]byte, 0, 64), s); string(got) != want {
				t.Fatalf("%q: %q", s, got)
			}
			if v, rest, err := ViewKey([]byte(want + "x")); err != nil || v.Str() != s || string(rest) != "x" {
				t.Fatalf("%q is read as %v, %q, %v", s, v, rest, err)
			}
		}
	}
}

func TestIntsAreWrittenAsStrconvWritesThem(t *testing.T) {
	buf := make([]byte, 1, 16)
	for half := range int64(10_002) {
		for _, i := range []int64{half, -half, half * 10_000, half*10_000 + 9999, 9999*10_000 + half} {
			if got := AppendJSONInt(buf, i); string(got[1:]) != strconv.FormatInt(i, 10) {
				t.Fatalf("%d is written as %q", i, got)
			}
		}
	}
}
