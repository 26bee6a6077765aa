package sqlfunc

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// This file has what Locale.Unicode changes: the case of letters, and the classes of regular expressions. Like the C
// library that PostgreSQL asks, it maps one character to one, so ß has no upper case.

var (
	unicodeLower   = helper("unicode_lower(text) text", pure1(strings.ToLower))
	unicodeUpper   = helper("unicode_upper(text) text", pure1(strings.ToUpper))
	unicodeInitcap = helper("unicode_initcap(text) text", pure1(func(s string) string {
		inWord := false
		return strings.Map(func(r rune) rune {
			convert := unicode.ToUpper
			if inWord {
				convert = unicode.ToLower
			}
			inWord = isUnicodeAlphanumeric(r)
			return convert(r)
		}, s)
	}))
)

func init() {
	localized["lower(text)"] = inUnicode(unicodeLower, icuLower)
	localized["upper(text)"] = inUnicode(unicodeUpper, icuUpper)
	localized["initcap(text)"] = inUnicode(unicodeInitcap, icuInitcap)
}

// inUnicode is the localFunc of a function that one of two helpers replaces under Locale.Unicode.
func inUnicode(ofLibc, ofICU *function) localFunc {
	return func(l Locale, args []Value) (Value, error) {
		if !l.Unicode {
			return Value{}, nil
		}
		if tag, ok := l.icuLanguage(); ok {
			return ofICU.apply([]Value{args[0], literal(tag)}, Type{})
		}
		return ofLibc.apply(args, Type{})
	}
}

// FollowsUnicode reports whether a node of an expression has the case rules or the classes of Locale.Unicode.
func FollowsUnicode(n *scalar.Expr) bool {
	isCall := func(f *function) bool { return n.Func == f.scalar }
	isRegex := n.Op == scalar.Apply && n.Name == unicodeRegex
	return isRegex || slices.ContainsFunc([]*function{unicodeLower, unicodeUpper, unicodeInitcap, unicodeFolded}, isCall) || FollowsICU(n)
}

// CaseMapping is a function that changes the case of a text, apart from the rules by which it does.
type CaseMapping string

// The mappings. FoldedCase is the lower case by which a citext is compared.
const (
	LowerCase   CaseMapping = "lower"
	UpperCase   CaseMapping = "upper"
	InitialCaps CaseMapping = "initcap"
	FoldedCase  CaseMapping = "folded"
)

// CaseMappingOf returns the mapping that a node of an expression applies with or without Locale.Unicode, or "".
func CaseMappingOf(n *scalar.Expr) CaseMapping {
	f := byFunc[n.Func]
	switch {
	case f == nil:
		return ""
	case f == unicodeLower, f.id == "lower(text)":
		return LowerCase
	case f == unicodeUpper, f.id == "upper(text)":
		return UpperCase
	case f == unicodeInitcap, f.id == "initcap(text)":
		return InitialCaps
	case f == unicodeFolded, f == folded:
		return FoldedCase
	}
	return ""
}

func isUnicodeAlphanumeric(r rune) bool {
	return unicode.In(r, unicode.Letter, unicode.Nd, unicode.Nl, unicode.Other_Alphabetic, unicode.Other_Lowercase, unicode.Other_Uppercase)
}

// unicodeClasses has the members of each class that Locale.Unicode extends.
var unicodeClasses = map[string]func(rune) bool{
	"alnum": isUnicodeAlphanumeric,
	"alpha": func(r rune) bool { return isUnicodeAlphanumeric(r) && (r < '0' || r > '9') },
	"word":  func(r rune) bool { return isUnicodeAlphanumeric(r) || r == '_' },
	"lower": func(r rune) bool {
		return unicode.In(r, unicode.Lower, unicode.Other_Lowercase) || unicode.ToUpper(r) != r
	},
	"upper": func(r rune) bool {
		return unicode.In(r, unicode.Upper, unicode.Other_Uppercase) || unicode.ToLower(r) != r
	},
	"space": isUnicodeSpace,
	"print": isUnicodePrintable,
	"graph": func(r rune) bool { return isUnicodePrintable(r) && !isUnicodeSpace(r) },
	"punct": func(r rune) bool { return isUnicodePrintable(r) && !isUnicodeSpace(r) && !isUnicodeAlphanumeric(r) },
}

func isUnicodeSpace(r rune) bool {
	return unicode.IsSpace(r) && !strings.ContainsRune("\u0085\u00a0\u2007\u202f", r)
}

func isUnicodePrintable(r rune) bool {
	return unicode.IsGraphic(r) || unicode.In(r, unicode.Cf, unicode.Co)
}

// membersOf returns the test for the members of a class such as alpha, or nil if Locale.Unicode does not extend it.
func membersOf(rules, name string) func(rune) bool {
	if other := otherClasses[rules][name]; other != nil {
		return other
	}
	return unicodeClasses[name]
}

// unicodeRanges caches the results of rangesOf, by its arguments.
var unicodeRanges sync.Map

// rangesOf writes the members of a class such as [:alpha:] or [:^word:] as ranges for a bracket expression. A class that
// Locale.Unicode does not extend stays as it is.
func rangesOf(rules, class string) string {
	name, negated := strings.CutPrefix(strings.Trim(class, "[:]"), "^")
	member := membersOf(rules, name)
	if member == nil {
		return class
	}
	if known, ok := unicodeRanges.Load(rules + class); ok {
		return known.(string)
	}
	var text []byte
	for r := rune(0); r <= unicode.MaxRune; r++ {
		if member(r) == negated {
			continue
		}
		first := r
		for r < unicode.MaxRune && member(r+1) != negated {
			r++
		}
		text = fmt.Appendf(text, `\x{%x}-\x{%x}`, first, r)
	}
	unicodeRanges.Store(rules+class, string(text))
	return string(text)
}

// otherCases writes the other case of each letter of a range, unless the range has that too.
func otherCases(from, to rune) (text []byte) {
	for _, letters := range unicode.CaseRanges {
		for r := max(from, rune(letters.Lo)); r <= min(to, rune(letters.Hi)); r++ {
			for _, other := range []rune{unicode.ToLower(r), unicode.ToUpper(r)} {
				if other < from || other > to {
					text = append(text, string(other)...)
				}
			}
		}
	}
	return text
}
