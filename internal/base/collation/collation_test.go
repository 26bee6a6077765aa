package collation

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/collate"
)

func sortedBy(name string, texts []string) []string {
	c, keys := New(name), map[string][]byte{}
	for _, text := range texts {
		keys[text] = c.AppendKey(nil, text)
	}
	return slices.SortedFunc(slices.Values(texts), func(a, b string) int { return bytes.Compare(keys[a], keys[b]) })
}

func TestCanonical(t *testing.T) {
	for name, want := range map[string]string{
		"POSIX": C, "C.UTF-8": CUnicode, "unicode": "und-x-icu", "sr-Latn-RS-x-icu": "sr-Latn-RS-x-icu",
		"en_US": "en_US.utf8", "en_US.UTF-8": "en_US.utf8", "de_DE@euro": "de_DE.utf8",
		"": "", "nope": "", "en": "", "xx_US": "", "sr_RS@latin": "", "und-u-ks-level2-x-icu": "",
	} {
		if got, ok := Canonical(name); got != want || ok != (want != "") {
			t.Errorf("%q gives %q, %t; want %q", name, got, ok, want)
		}
	}
}

// Stores hold these keys. If this fails after an upgrade of x/text, keep the old weights for the stored plans, and add a
// new Version.
func TestKeysAreThoseOfTheVersion(t *testing.T) {
	digest := sha256.New()
	var key []byte
	for _, name := range []string{"en-US-x-icu", "en_US.utf8"} {
		c := New(name)
		for r := range rune(0x20000) {
			key = c.AppendKey(key[:0], string(r))
			digest.Write(key)
		}
	}
	for _, tag := range collate.Supported() {
		digest.Write(New(tag.String()+ICUSuffix).AppendKey(nil, strings.Join(Probe(), " ")))
	}
	want := map[string]string{"1": "ff6aeebb8fff9cf40a12b747"}[Version]
	if got := hex.EncodeToString(digest.Sum(nil)[:12]); got != want {
		t.Errorf("the keys have the digest %s, and those of version %s have %s", got, Version, want)
	}
}

func TestUnusualTextsHaveDistinctKeysOfBoundedSize(t *testing.T) {
	long := strings.Repeat("ﷺ", maxWeighed)
	texts := []string{"", "\x00", "\x01", "\xff", "\xfe", "\xea\xb0", "é", "e\u0301", long + "a", long + "b"}
	for _, base := range []string{"a", "l", "и", "\u0fb2", "\u0dd9"} { // they begin contractions
		for _, marks := range []string{"\u0301", "\u0323\u0306\u0334", "\u0f71\u0f80\u0f73", "\U0001d165\u030a"} {
			texts = append(texts, base+strings.Repeat(marks, 200))
		}
	}
	for _, name := range []string{"en-US-x-icu", "en_US.utf8", "da-x-icu", "vi_VN.utf8"} {
		seen := map[string]bool{}
		for _, text := range texts {
			key := string(New(name).AppendKey(nil, text))
			if seen[key] || len(key) > len(text)+32*maxWeighed {
				t.Errorf("%s: the key of %.20q has %d bytes; repeated: %t", name, text, len(key), seen[key])
			}
			seen[key] = true
		}
	}
}

func TestNearestGoesByTheOrder(t *testing.T) {
	for _, c := range []struct{ locale, order string }{
		{"en_US.UTF-8", "en_US.utf8"},
		{"en_US.UTF-8", C},
		{"en_US.UTF-8", "en-US-x-icu"},
		{"sv-SE-x-icu", "sv-SE-x-icu"},
		{"C.UTF-8", CUnicode},
		{"English_United States.1252", "und-x-icu"},
	} {
		if got := Nearest(c.locale, sortedBy(c.order, Probe())); got != c.order {
			t.Errorf("%s with the order of %s gives %s", c.locale, c.order, got)
		}
	}
}
