package sqlfunc

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

func init() {
	define("~~(text,text) bool!", compiled(compileLike, func(compile func(string) (*likePattern, error)) kernel {
		return costly2(func(c scalar.Caller, s, pattern string) (bool, error) {
			p, _ := compile(pattern) // which never fails
			if p.unfinished && p.matches(c, s) {
				return false, errUnfinished
			}
			return !p.unfinished && p.matches(c, s), nil
		})
	})).bind = bindLike
	localRewrite("~~*(text,text) bool", func(l Locale, args []Value) (Value, error) {
		return Call("~~", must(l.Call("lower", args[0])), must(l.Call("lower", args[1])))
	}).usesCaseRules = true
	negated("~~")
	negated("~~*").usesCaseRules = true
	define("like_escape(text,text) text!", fn2(likeEscape))
}

// negated defines the operator with "!" before the given one.
func negated(name string) *function {
	return localRewrite("!"+name+"(text,text) bool", func(l Locale, args []Value) (Value, error) {
		v, err := l.Call(name, args...)
		if err == nil {
			v.X = Not(v.X)
		}
		return v, err
	})
}

var errUnfinished = pgerror.New(pgerror.InvalidEscapeSequence, "a LIKE pattern must not end with the escape character")

// constantLike is LIKE with a constant pattern, which cannot fail.
var constantLike = helper("like(text,text) bool", perCall(func(call *scalar.Expr) kernel {
	p, _ := compileLike(call.Args[1].Value.Str())
	return columns(func(c scalar.Caller, args []*vec.Column, sel []int32, out *vec.Column) {
		a, o := args[0].Str, out.Bool
		for _, r := range sel {
			o[r] = p.matches(c, vec.Text(a[r]))
		}
	})
}))

func bindLike(args []Value) (Value, error) {
	overloads := byName["~~"]
	f := overloads[slices.IndexFunc(overloads, func(f *function) bool { return f.params[0] == Text })]
	if pattern, ok := args[1].known(); ok {
		if p, _ := compileLike(pattern.Str()); !p.unfinished {
			f = constantLike
		}
	}
	return Value{X: f.node(exprs(args)...), Type: Bool}, nil
}

// anyCharacter stands for _ in a compiled pattern. The byte does not occur in UTF-8.
const anyCharacter = 0xff

// likePattern is a pattern, cut at each %.
type likePattern struct {
	parts     []string
	wildcards bool // some part has anyCharacter
	// unfinished says that the pattern ends with the escape character. PostgreSQL notices that only if the match gets so
	// far, and the parts match the texts for which it does.
	unfinished bool
}

func compileLike(pattern string) (*likePattern, error) {
	p := new(likePattern)
	var part []byte
	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; {
		case c == '%':
			p.parts = append(p.parts, string(part))
			part = nil
		case c == '_':
			part = append(part, anyCharacter)
			p.wildcards = true
		case c != '\\':
			part = append(part, c)
		case i+1 < len(pattern):
			i++
			part = append(part, pattern[i])
		default:
			p.parts = append(p.parts, string(append(part, anyCharacter)))
			part = nil
			p.wildcards, p.unfinished = true, true
		}
	}
	p.parts = append(p.parts, string(part))
	return p, nil
}

// matches anchors the first and the last part, and takes the earliest place for each of the others.
func (p *likePattern) matches(c scalar.Caller, s string) bool {
	c.Spend(1)
	s, ok := p.cutPrefix(s, p.parts[0])
	if !ok || len(p.parts) == 1 {
		return ok && s == ""
	}
	for _, part := range p.parts[1 : len(p.parts)-1] {
		if s, ok = p.cutThrough(c, s, part); !ok {
			return false
		}
	}
	last := p.parts[len(p.parts)-1]
	if !p.wildcards {
		return strings.HasSuffix(s, last)
	}
	_, ok = p.cutPrefix(s[offsetOf(s, characters(s)-characters(last)):], last)
	return ok
}

func (p *likePattern) cutPrefix(s, part string) (rest string, ok bool) {
	if !p.wildcards {
		return strings.CutPrefix(s, part)
	}
	for i := range len(part) {
		size := 1
		if part[i] == anyCharacter {
			_, size = utf8.DecodeRuneInString(s)
		}
		if s == "" || part[i] != anyCharacter && part[i] != s[0] {
			return "", false
		}
		s = s[size:]
	}
	return s, true
}

// cutThrough returns what follows the first occurrence of a part.
func (p *likePattern) cutThrough(c scalar.Caller, s, part string) (rest string, ok bool) {
	if !p.wildcards {
		_, rest, ok = strings.Cut(s, part)
		return rest, ok
	}
	for i := range s {
		c.Spend(len(part))
		if rest, ok = p.cutPrefix(s[i:], part); ok {
			return rest, true
		}
	}
	return s, part == ""
}

var errEscape = pgerror.New(pgerror.InvalidEscapeSequence, "ESCAPE needs one character, or none")

// likeEscape rewrites a pattern so that its escape character is the backslash.
func likeEscape(pattern, escape string) (string, error) {
	if characters(escape) > 1 {
		return "", errEscape
	}
	var out strings.Builder
	escaped := false
	for _, r := range pattern {
		switch {
		case escaped:
			out.WriteRune(r)
			escaped = false
		case string(r) == escape:
			out.WriteByte('\\')
			escaped = true
		case r == '\\':
			out.WriteString(`\\`)
		default:
			out.WriteRune(r)
		}
	}
	return out.String(), nil
}
