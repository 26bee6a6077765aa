package timefmt

import (
	"testing"

	"pgregory.net/rapid"
)

func TestTheFastPathAgreesWithTheGeneralOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := rapid.StringMatching(`2026-01-31T10:[0-5]0:0[0-9x]([.,:][0-9]{0,11}x?)?Z`).Draw(t, "text")
		var fast civil
		if !fast.readUTC(s) {
			return
		}
		general, err := readCommon(s)
		if err != nil || fast.wall() != general.wall() || fast.nano != general.nano {
			t.Fatalf("%s is %+v, want %+v, %v", s, fast, general, err)
		}
	})
	if !new(civil).readUTC("2026-01-31T10:00:00.123Z") {
		t.Error("milliseconds do not take the fast path")
	}
}

func TestFastPathOfDatesAgrees(t *testing.T) {
	const date = "2026-01-31"
	taken := 0
	for i := range date {
		for b := range 256 {
			s := date[:i] + string([]byte{byte(b)}) + date[i+1:]
			var fast civil
			if !fast.readDate(s) {
				continue
			}
			taken++
			if slow, err := readCommon(s); err != nil || fast != slow {
				t.Errorf("%q: got %v, want %v, %v", s, fast, slow, err)
			}
		}
	}
	if want := 8*10 + 2; taken != want {
		t.Errorf("the fast path takes %d texts, want %d", taken, want)
	}
}
