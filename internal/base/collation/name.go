// Package collation orders texts by the rules of a language, as the collations of ICU and of the GNU C library do. The
// weights of the characters come from golang.org/x/text/collate.
//
// All collations are deterministic in PostgreSQL's sense: only identical texts are equal.
package collation

import (
	"regexp"
	"strings"

	"golang.org/x/text/language"
)

// These collations order texts by code point. Under C, only A to Z have a case.
const (
	C           = "C"
	CUnicode    = "C.utf8"
	UnicodeFast = "pg_unicode_fast" // it can map one letter to several, as ICU does
)

// The endings of the names under which PostgreSQL lists the collations of each library.
const (
	ICUSuffix  = "-x-icu"
	libcSuffix = ".utf8"
)

var aliases = map[string]string{
	"C": C, "POSIX": C, "ucs_basic": C,
	"C.utf8": CUnicode, "C.UTF-8": CUnicode, "pg_c_utf8": CUnicode, UnicodeFast: UnicodeFast, "PG_UNICODE_FAST": UnicodeFast,
	"unicode": "und" + ICUSuffix,
}

var (
	libcName = regexp.MustCompile(`^([a-z]{2,3}_[A-Z]{2})(?:\.[\w-]+)?(?:@euro)?$`)
	icuName  = regexp.MustCompile(`^([a-z]{2,3}(?:-[A-Z][a-z]{3})?(?:-[A-Z]{2}|-\d{3})?)-x-icu$`)
)

// Canonical returns the usual spelling of a collation's name, which the other functions take. ok is false if the
// collation is not supported.
func Canonical(name string) (_ string, ok bool) {
	if known, ok := aliases[name]; ok {
		return known, true
	}
	if m := libcName.FindStringSubmatch(name); m != nil && isLanguage(m[1]) {
		return m[1] + libcSuffix, true
	}
	if m := icuName.FindStringSubmatch(name); m != nil && isLanguage(m[1]) {
		return name, true
	}
	return "", false
}

func isLanguage(tag string) bool {
	_, err := language.Parse(tag)
	return err == nil
}

// IsLinguistic reports whether a collation's order differs from code point order. It returns false for an empty name.
func IsLinguistic(name string) bool {
	return name != "" && name != C && name != CUnicode && name != UnicodeFast
}

// Language returns the language tag of a linguistic collation, such as en-US, and whether the collation is one of ICU.
func Language(name string) (tag string, isICU bool) {
	tag, isICU = strings.CutSuffix(name, ICUSuffix)
	return strings.ReplaceAll(strings.TrimSuffix(tag, libcSuffix), "_", "-"), isICU
}

// HasFullCase reports whether the case rules of a collation can map one letter to several, as ß to SS.
func HasFullCase(name string) bool { return name == UnicodeFast || strings.HasSuffix(name, ICUSuffix) }
