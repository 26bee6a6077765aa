package sqlfunc

import (
	"regexp"
	"strings"
	"sync"
	"unicode"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"

	"github.com/tridentd/tridentd/internal/base/collation"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// This file has the case rules of ICU's collations. They can map one letter to several, as ß to SS. They also depend on
// the neighbouring letters, as for the Greek final sigma, and on the language. The collation pg_unicode_fast has
// nearly the same rules, so its name can stand in the place of a language.

var (
	icuLower   = helper("icu_lower(text,text) text", caseKernel(func(c *casers, s string) string { return c.lower.String(s) }))
	icuUpper   = helper("icu_upper(text,text) text", caseKernel(func(c *casers, s string) string { return c.upper.String(s) }))
	icuInitcap = helper("icu_initcap(text,text) text", caseKernel((*casers).initcap))
)

// casers has the rules of one language. It is not safe for concurrent use.
type casers struct {
	lower, upper, title cases.Caser
	word                func() *regexp.Regexp
}

func newCasers(name string) (*casers, error) {
	word := icuWord
	if name == collation.UnicodeFast {
		name = "und"
		word = alphanumericWord
	}
	tag, err := language.Parse(name)
	return &casers{lower: cases.Lower(tag), upper: cases.Upper(tag), title: cases.Title(tag), word: word}, err
}

// icuFolded is the Value.normal of a citext. Its parameter is the language.
var icuFolded = helper("icu_folded(any) text", perCall(func(call *scalar.Expr) kernel {
	return compiled(newCasers, func(compile func(string) (*casers, error)) kernel {
		return normalizing(func(text string) (value.Value, error) {
			c, err := compile(call.Name)
			if err != nil {
				return value.Value{}, err
			}
			return value.StringOf(c.lower.String(text)), nil
		})
	})
}))

// ApproximatesICU reports whether a function or an operator is known to differ from ICU's for some texts.
func (l Locale) ApproximatesICU(name string, args ...Value) bool {
	l = l.forArguments(args)
	tag, isICU := collation.Language(l.Collation)
	if !isICU || !l.Unicode || l.LibcCase {
		return false
	}
	base, _, _ := strings.Cut(tag, "-")
	switch name {
	case "upper":
		return base == "el"
	case "lower", "~~*", "!~~*":
		return base == "lt"
	}
	return name == "initcap"
}

// alphanumericWord matches a word of pg_unicode_fast.
var alphanumericWord = sync.OnceValue(func() *regexp.Regexp {
	ranges := rangesOf(unicodeFastRegex, "[:alnum:]")
	return regexp.MustCompile("[" + ranges + "]+")
})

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
	return c.word().ReplaceAllStringFunc(text, func(word string) string {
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
	if l.Collation == collation.UnicodeFast {
		tag = l.Collation
		isICU = true
	}
	return tag, isICU && !l.LibcCase
}

// otherClasses has the classes of regular expressions that differ from unicodeClasses, by the rules of a call.
var otherClasses = map[string]map[string]func(rune) bool{
	icuRegex: {
		"alnum": func(r rune) bool { return unicode.In(r, unicode.Letter, unicode.Nd) },
		"alpha": unicode.IsLetter,
		"word":  func(r rune) bool { return unicode.In(r, unicode.Letter, unicode.Nd) || r == '_' },
		"digit": unicode.IsDigit,
		"lower": unicode.IsLower,
		"upper": unicode.IsUpper,
		"space": func(r rune) bool { return unicode.IsSpace(r) || r >= 0x1c && r <= 0x1f },
		"print": func(r rune) bool { return unicode.IsGraphic(r) || unicode.Is(unicode.Z, r) },
		"graph": func(r rune) bool {
			return unicode.In(r, unicode.L, unicode.M, unicode.N, unicode.P, unicode.S, unicode.Co)
		},
		"punct": unicode.IsPunct,
	},
	unicodeFastRegex: {
		"alpha": func(r rune) bool { return isUnicodeAlphanumeric(r) && !unicode.IsDigit(r) },
		"digit": unicode.IsDigit,
		"lower": func(r rune) bool { return unicode.In(r, unicode.Lower, unicode.Other_Lowercase) },
		"upper": func(r rune) bool { return unicode.In(r, unicode.Upper, unicode.Other_Uppercase) },
		"space": unicode.IsSpace,
		"graph": func(r rune) bool { return isUnicodePrintable(r) && !unicode.IsSpace(r) },
		"punct": unicode.IsPunct,
	},
}

// regexRules returns the parameter of a call with a pattern. The libraries ignore case alike, and differ only in classes.
func (l Locale) regexRules(pattern Value) string {
	if !l.Unicode {
		return ""
	}
	if text, ok := pattern.known(); ok && (text.IsNull() || !anyClass.MatchString(text.Str())) {
		return unicodeRegex
	}
	switch tag, ok := l.icuLanguage(); {
	case !ok:
		return unicodeRegex
	case tag == collation.UnicodeFast:
		return unicodeFastRegex
	}
	return icuRegex
}

// anyClass finds the classes in a pattern, and the word boundaries, which depend on one.
var anyClass = regexp.MustCompile(`\\[dswDSW]|\[:|(^|[^\\])(\\\\)*\\[yY]`)
