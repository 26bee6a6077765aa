package phrase

import "testing"

func TestInt(t *testing.T) {
	for n, want := range map[int64]string{
		0: "0", 999: "999", 1000: "1,000", -999: "-999", -1000: "-1,000", -123456: "-123,456", 1234567: "1,234,567",
	} {
		if got := Int(n); got != want {
			t.Errorf("Int(%d) = %q, want %q", n, got, want)
		}
	}
}

func TestRecords(t *testing.T) {
	for n, want := range map[int64]string{0: "0 records", 1: "1 record", 1200: "1,200 records"} {
		if got := Records(n); got != want {
			t.Errorf("Records(%d) = %q, want %q", n, got, want)
		}
	}
}
