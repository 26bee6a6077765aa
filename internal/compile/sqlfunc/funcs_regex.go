package sqlfunc

import (
	"errors"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

func init() {
	matches := regexFunction("regexp_like(text,text,text) bool!", noGlobal, func(re search, args []value.Value) (value.Value, error) {
		return value.BoolOf(re.matches(args[0].Str())), nil
	})
	alias("~(text,text) bool", matches.name).usesCaseRules = true
	alias("~*(text,text) bool", matches.name, literal("i")).usesCaseRules = true
	negated("~").usesCaseRules = true
	negated("~*").usesCaseRules = true
	define("similar_to_escape(text,text) text!", fn2(similarToRegex))
	alias("similar_to_escape(text) text", "similar_to_escape", literal(`\`))

	regexFunction("regexp_match(text,text,text) text[]?!", withGroups, firstMatch)
	allMatches.size = unbounded
	localRewrite("substring(text,text) text", func(l Locale, args []Value) (Value, error) {
		groups, err := l.Call("regexp_match", args...)
		if err != nil {
			return groups, err
		}
		return Subscript(groups, integer(1))
	})
	regexFunction("regexp_replace(text,text,text,text) text!", replaces, replaceMatches).size = sizeByReplacement
	regexFunction("regexp_split_to_array(text,text,text) text[]!", func(re *regex, args []value.Value) error {
		return errors.Join(noGlobal(re, args), re.extracts(false))
	}, splitAtMatches)
}

// allMatches returns the text of the array of groups for each match, because a list cannot hold lists.
var allMatches = regexHelper("regexp_matches(text,text,text) text[]!", func(re *regex, _ []value.Value) error {
	return errors.Join(noEmptyMatches(re), re.extracts(true))
}, func(re search, args []value.Value) (value.Value, error) {
	s, limit := args[0].Str(), 1
	if re.global {
		limit = scalar.MaxMemory/value.Size + 1
	}
	var all list
	size := 0
	for _, at := range re.all(s, limit) {
		text := textOf(groupsAt(s, at), Text.ArrayOf())
		all = append(all, value.StringOf(text))
		size += len(text)
		if err := affordable(int64(size)); err != nil {
			return value.Value{}, err
		}
	}
	return value.ListOf(all), nil
})

type (
	// regexCheck refuses the patterns that a function cannot run.
	regexCheck func(*regex, []value.Value) error
	regexRun   func(search, []value.Value) (value.Value, error)
)

// regexFunction is regexHelper for a function that users can call, with or without the flags.
func regexFunction(signature string, valid regexCheck, run regexRun) *function {
	f := regexHelper(signature, valid, run)
	byName[f.name] = append(byName[f.name], f)
	alias(strings.Replace(signature, ",text)", ")", 1), f.name, literal(""))
	return f
}

// The parameter of a call under Locale.Unicode says whose rules apply.
const (
	unicodeRegex     = "unicode" // the C library's
	icuRegex         = "icu"
	unicodeFastRegex = "unicode_fast"
)

// regexHelper defines a function whose second argument is a pattern, and whose last holds the flags.
func regexHelper(signature string, valid regexCheck, run regexRun) *function {
	f := helper(signature, perCall(func(call *scalar.Expr) kernel {
		fixed := isConstant(call.Args[1]) && isConstant(call.Args[len(call.Args)-1])
		var re *regex
		return costly(func(c *scalar.Caller) kernel {
			admit := func(translated string) (err error) {
				c.Expect(func() (size int) { // only an ad hoc query calls it
					size, err = programBytes(translated)
					return size
				})
				return err
			}
			return compiled(regexCompiler(call.Name, admit), func(compile func(string) (*regex, error)) kernel {
				return fnN(func(args []value.Value) (_ value.Value, err error) {
					if fixed && re != nil {
						err = valid(re, args)
					} else {
						re, err = prepareRegex(compile, valid, args)
					}
					if err != nil {
						return value.Value{}, err
					}
					return run(search{re, *c}, args)
				})
			})
		})
	}))
	f.usesCaseRules = true
	f.local = func(l Locale, args []Value) (Value, error) {
		admit := func(translated string) (err error) {
			if l.AdHoc {
				_, err = programBytes(translated)
			}
			return err
		}
		rules := l.regexRules(args[1])
		if err := checkRegex(regexCompiler(rules, admit), valid, args); err != nil || !l.Unicode {
			return Value{}, err
		}
		return Value{X: f.typed(rules, f.result, exprs(args)...), Type: f.result}, nil
	}
	return f
}

func prepareRegex(compile func(string) (*regex, error), valid regexCheck, args []value.Value) (*regex, error) {
	flags := args[len(args)-1].Str()
	if strings.Contains(flags, " ") {
		return nil, pgerror.New(pgerror.InvalidParameterValue, "a space is not a flag")
	}
	re, err := compile(flags + " " + args[1].Str())
	if err != nil {
		return nil, err
	}
	return re, valid(re, args)
}

// checkRegex finds the mistakes of a pattern that is a constant.
func checkRegex(compile func(string) (*regex, error), valid regexCheck, args []Value) error {
	if _, ok := args[1].known(); !ok {
		return nil
	}
	values := make([]value.Value, len(args))
	for i, a := range args {
		var ok bool
		if values[i], ok = a.known(); !ok {
			values[i] = value.StringOf("")
		}
	}
	_, err := prepareRegex(compile, valid, values)
	return err
}

func noGlobal(re *regex, _ []value.Value) error {
	if re.global {
		return pgerror.New(pgerror.InvalidParameterValue, "only regexp_replace and regexp_matches take the flag g")
	}
	return nil
}

func withGroups(re *regex, args []value.Value) error {
	if err := noGlobal(re, args); err != nil {
		return err
	}
	return re.extracts(true)
}

func noEmptyMatches(re *regex) error {
	if re.global && re.empty { // Go skips an empty match right after another match, and PostgreSQL does not
		return pgerror.New(pgerror.FeatureNotSupported,
			"the flag g is not supported for a pattern that can match an empty text; write + in place of *")
	}
	return nil
}

func replaces(re *regex, args []value.Value) error {
	if err := noEmptyMatches(re); err != nil {
		return err
	}
	return re.extracts(strings.Contains(args[2].Str(), `\`))
}

func firstMatch(re search, args []value.Value) (value.Value, error) {
	s := args[0].Str()
	at := re.first(s)
	return groupsAt(s, at), nullUnless(at != nil)
}

// groupsAt returns the groups of a match, or the whole match if there are none.
func groupsAt(s string, at []int) value.Value {
	if len(at) > 2 {
		at = at[2:]
	}
	groups := make([]value.Value, len(at)/2)
	for i := range groups {
		if at[2*i] >= 0 {
			groups[i] = value.StringOf(s[at[2*i]:at[2*i+1]])
		}
	}
	return value.ListOf(groups)
}

func replaceMatches(re search, args []value.Value) (value.Value, error) {
	s := args[0].Str()
	with := args[2].Str()
	limit := 1
	if re.global {
		limit = -1
	}
	var out strings.Builder
	done := 0
	for _, at := range re.all(s, limit) {
		re.Spend(len(with))
		out.WriteString(s[done:at[0]])
		for i := 0; i < len(with); i++ {
			group := -1
			if with[i] == '\\' && i+1 < len(with) {
				group = strings.IndexByte(`&123456789\`, with[i+1])
			}
			switch {
			case group < 0 || group > 9:
				out.WriteByte(with[i])
			case 2*group < len(at) && at[2*group] >= 0:
				out.WriteString(s[at[2*group]:at[2*group+1]])
			}
			if group >= 0 {
				i++
			}
			if err := affordable(int64(out.Len())); err != nil {
				return value.Value{}, err
			}
		}
		done = at[1]
	}
	return value.StringOf(out.String() + s[done:]), nil
}

// splitAtMatches ignores empty matches at either end of the text and right after another match.
func splitAtMatches(re search, args []value.Value) (value.Value, error) {
	s, done := args[0].Str(), 0
	var parts []value.Value
	for _, at := range re.all(s, scalar.MaxMemory/value.Size+1) {
		if at[1] > done && at[0] < len(s) {
			parts = append(parts, value.StringOf(s[done:at[0]]))
			done = at[1]
		}
	}
	return value.ListOf(append(parts, value.StringOf(s[done:]))), nil
}

// similarToRegex translates a pattern of SIMILAR TO.
func similarToRegex(pattern, escape string) (string, error) {
	if characters(escape) > 1 {
		return "", errEscape
	}
	var out strings.Builder
	escaped, inBrackets := false, false
	for _, r := range pattern {
		text := string(r)
		switch {
		case escaped && r == '"', inBrackets && r == '[':
			return "", pgerror.New(pgerror.FeatureNotSupported,
				`SIMILAR TO does not support \" or nested brackets; use a regular expression`)
		case escaped:
			text, escaped = `\`+text, false
		case text == escape:
			text, escaped = "", true
		case r == '\\':
			text = `\\`
		case inBrackets || r == '[':
			inBrackets = r != ']' || strings.HasSuffix(out.String(), "[") || strings.HasSuffix(out.String(), "[^")
		case r == '%':
			text = ".*"
		case r == '_':
			text = "."
		case r == '(':
			text = "(?:"
		case r == '.' || r == '^' || r == '$':
			text = `\` + text
		}
		out.WriteString(text)
	}
	return "^(?:" + out.String() + ")$", nil
}
