package sqlfunc

import (
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/value"
)

// A citext is compared by its lower case. It converts implicitly to text, and the functions of this file replace those
// of text that search.

var (
	folded        = helper("folded(any) text", folding(lower))
	unicodeFolded = helper("unicode_folded(any) text", folding(strings.ToLower))

	quotedPattern = helper("quoted_pattern(text) text", pure1(regexp.QuoteMeta))
)

func folding(toLower func(string) string) kernel {
	return normalizing(func(s string) (value.Value, error) { return value.StringOf(toLower(s)), nil })
}

func init() {
	for _, name := range []string{"~~", "!~~", "~", "!~"} {
		for _, pattern := range []string{"$citext", "text"} {
			localRewrite(extended(name+"($citext,"+pattern+") bool"), func(l Locale, args []Value) (Value, error) {
				return l.Call(name+"*", asTexts(args)...)
			})
		}
	}
	for _, flags := range []string{"", ",text"} {
		params := extended("($citext,$citext" + flags)
		localRewrite("regexp_match"+params+") text[]", ignoringCase("regexp_match", 2))
		localRewrite("regexp_replace"+params+",text) text", ignoringCase("regexp_replace", 3))
		localRewrite("regexp_split_to_array"+params+") text[]", ignoringCase("regexp_split_to_array", 2))
		setOf("regexp_split_to_table"+params+") text[]", ignoringCase("regexp_split_to_array", 2))
		setOf("regexp_matches"+params+") text[]", func(l Locale, args []Value) (Value, error) {
			return l.apply(allMatches, withFlagI(args, 2), Type{})
		})
	}
	localRewrite(extended("strpos($citext,$citext) int4"), func(l Locale, args []Value) (Value, error) {
		return l.Call("strpos", must(l.Call("lower", args[0])), must(l.Call("lower", args[1])))
	})
	localRewrite(extended("replace($citext,$citext,$citext) text"), func(l Locale, args []Value) (Value, error) {
		args = asTexts(args)
		return l.Call("regexp_replace", args[0], asPattern(args[1]), args[2], literal("gi"))
	})
	localRewrite(extended("split_part($citext,$citext,int4) text"), func(l Locale, args []Value) (Value, error) {
		parts, err := l.Call("regexp_split_to_array", convert(args[0], Text), asPattern(args[1]), literal("i"))
		if err != nil {
			return Value{}, err
		}
		return Subscript(parts, args[2])
	})
	localRewrite(extended("translate($citext,$citext,text) text"), func(l Locale, args []Value) (Value, error) {
		text := op("translate", convert(args[0], Text), must(l.Call("lower", args[1])), args[2])
		return l.Call("translate", text, must(l.Call("upper", args[1])), args[2])
	})
}

func asTexts(args []Value) (all []Value) {
	for _, a := range args {
		all = append(all, convert(a, Text))
	}
	return all
}

// asPattern returns the regular expression that matches a text.
func asPattern(text Value) Value { return Value{X: quotedPattern.node(text.X), Type: Text} }

// ignoringCase calls a function of regular expressions, whose optional argument at an index has the flags.
func ignoringCase(name string, flags int) localFunc {
	return func(l Locale, args []Value) (Value, error) { return l.Call(name, withFlagI(args, flags)...) }
}

// withFlagI puts the flag i first, so that a c among the others still overrides it.
func withFlagI(args []Value, flags int) []Value {
	args = slices.Concat(asTexts(args), []Value{literal("")})[:flags+1]
	args[flags] = op("||", literal("i"), args[flags])
	return args
}
