package sqlfunc

import (
	"regexp"
	"sync"
	"unicode"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"

	"github.com/tridentd/tridentd/internal/base/collation"
)

// This file has the case rules of ICU's collations. They can map one letter to several, as ß to SS. They also depend on
// the neighbouring letters, as for the Greek final sigma, and on the language.

// ICUCase names the correction that has introduced these rules. Before it, all collations had those of the C library.
const ICUCase = "icu-case"

// Corrector decides whether a correction applies to the expression that is being bound.
type Corrector interface {
	Corrects(name string) bool
}

var (
	icuLower   = helper("icu_lower(text,text) text", caseKernel(func(c *casers, s string) string { return c.lower.String(s) }))
	icuUpper   = helper("icu_upper(text,text) text", caseKernel(func(c *casers, s string) string { return c.upper.String(s) }))
	icuInitcap = helper("icu_initcap(text,text) text", caseKernel((*casers).initcap))
)

// casers has the rules of one language. It is not safe for concurrent use.
type casers struct{ lower, upper, title cases.Caser }

func newCasers(name string) (*casers, error) {
	tag, err := language.Parse(name)
	return &casers{lower: cases.Lower(tag), upper: cases.Upper(tag), title: cases.Title(tag)}, err
}

// caseKernel converts its first argument by the rules of the language that the second one names.
func caseKernel(convert func(*casers, string) string) kernel {
	return compiled(newCasers, func(compile func(string) (*casers, error)) kernel {
		return fn2(func(text, tag string) (string, error) {
			c, err := compile(tag)
			if err != nil {
				return "", err
			}
			return convert(c, text), nil
		})
	})
}

// icuWord matches a word by Unicode's boundaries (UAX #29), as far as those decide a case. Some punctuation joins two
// letters or two digits. The scripts of East Asia do not continue a word.
var icuWord = sync.OnceValue(func() *regexp.Regexp {
	const (
		letters = `(?:(?:[^\PL\p{Han}\p{Hiragana}\p{Katakana}\p{Hangul}]|[\p{Nl}Ⓐ-ⓩ])[\pM\x{ad}\x{200c}\x{200d}]*)+`
		digits  = `\p{Nd}+`
	)
	return regexp.MustCompile(`(?:` + letters + `(?:['‘’.·]` + letters + `)*|` + digits + `(?:['‘’.,;]` + digits + `)*|\p{Pc})+`)
})

// initcap capitalizes each word, unless that begins with a digit or a letter without case. cases.Title alone would
// write 1St.
func (c *casers) initcap(text string) string {
	return icuWord().ReplaceAllStringFunc(text, func(word string) string {
		if beginsWithoutCase(word) {
			return c.lower.String(word)
		}
		return c.title.String(word)
	})
}

func beginsWithoutCase(word string) bool {
	for _, r := range word {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.In(r, unicode.Nd, unicode.Lo)
		}
	}
	return false
}

// icuLanguage returns the language whose case rules apply. ok is false if those are not ICU's.
func (l Locale) icuLanguage() (tag string, ok bool) {
	tag, isICU := collation.Language(l.Collation)
	return tag, isICU && !l.LibcCase && (l.Corrector == nil || l.Corrector.Corrects(ICUCase))
}
