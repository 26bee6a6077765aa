package safetext

import "testing"

func TestDecode(t *testing.T) {
	for content, want := range map[string]string{
		"":                      "",
		"a":                     "a",
		"Zo\xeb":                "Zo\xeb",
		"\ufeff":                "",
		"\ufeffZoë":             "Zoë",
		"\xff\xfeZ\x00\xeb\x00": "Zë",
		"\xfe\xff\x00Z\x00\xeb": "Zë",
		"\xff\xfeZ\x00\xeb":     "Z\ufffd",
	} {
		if got := Decode(content); got != want {
			t.Errorf("%q is decoded as %q, want %q", content, got, want)
		}
	}
}
