package sqlfunc

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// regex is one of PostgreSQL's regular expressions, translated for Go's engine.
//
// Both engines agree on whether a text matches. They agree on which part matches if all quantifiers are greedy, since
// both then take the longest. Within that part, PostgreSQL gives each group the longest text that it can, while Go takes
// the first alternative that works. So the translation notes the patterns for which that could show.
type regex struct {
	*regexp.Regexp
	lazy, ambiguous bool // the matching part, or the groups within it, may differ
	empty           bool // it can match an empty text
	global          bool // it has the flag g
	longest         bool // it prefers the longest match

	// These are set if the pattern has a word boundary under Locale.Unicode: see markedText.
	marked *regexp.Regexp
	isWord func(rune) bool

	// A search sets these when it needs them.
	size     int
	skipping *regexp.Regexp
}

const maxPattern = 10_000

// maxUnicodeClasses limits the size of a translation, in which such a class has hundreds of ranges.
const maxUnicodeClasses = 100

// regexCompiler returns compileRegex for a result of Locale.regexRules.
func regexCompiler(rules string, admit func(translated string) error) func(string) (*regex, error) {
	return func(text string) (*regex, error) { return compileRegex(text, rules, admit) }
}

// programBytes estimates the memory that it takes to compile a translated pattern. It fails if that is too much for an
// ad hoc query. Counted repetitions make a large program of a short pattern.
func programBytes(translated string) (int, error) {
	const maxInstructions, perInstruction = 50_000, 256
	n := 0
	if tree, err := syntax.Parse(translated, syntax.Perl); err == nil { // the compiler reports the error
		n = instructionsOf(tree)
	}
	if n > maxInstructions {
		return 0, pgerror.New(pgerror.InvalidRegularExpression,
			"the regular expression is too complex for a query; use fewer or lower counts of repetitions")
	}
	return n * perInstruction, nil
}

// compileRegex takes the flags, a space, and the pattern. admit may refuse the translation before it is compiled.
func compileRegex(text, rules string, admit func(translated string) error) (*regex, error) {
	flags, pattern, _ := strings.Cut(text, " ")
	if strings.Trim(flags, "gic") != "" {
		return nil, pgerror.Errorf(pgerror.InvalidParameterValue,
			"the flags %.20q are not supported; use i, c or g", flags)
	}
	if len(pattern) > maxPattern {
		return nil, pgerror.Errorf(pgerror.ProgramLimitExceeded,
			"the regular expression is longer than %d bytes", maxPattern)
	}
	t := translator{rest: pattern, rules: rules, fold: strings.LastIndexByte(flags, 'i') > strings.LastIndexByte(flags, 'c')}
	t.unicode = rules == unicodeRegex || otherClasses[rules] != nil
	if rest, ok := strings.CutPrefix(pattern, "(?i)"); ok {
		t.rest, t.fold = rest, true
	}
	whole := t.alternatives()
	if t.rest != "" {
		t.fail(pgerror.InvalidRegularExpression, "has unbalanced parentheses")
	}
	if t.err != nil {
		return nil, fmt.Errorf("the regular expression %.60q %w", pattern, t.err)
	}
	re := &regex{
		lazy: t.lazy > 0 && (t.choices > 1), ambiguous: t.ambiguous, empty: whole.empty, global: strings.Contains(flags, "g"),
		longest: t.lazy == 0,
	}
	compile := func(translated string) (*regexp.Regexp, error) {
		if err := admit(translated); err != nil {
			return nil, err
		}
		compiled, err := regexp.Compile("(?s)" + translated)
		if err != nil {
			return nil, pgerror.Errorf(pgerror.InvalidRegularExpression,
				"the regular expression %.60q is invalid or too complex", pattern)
		}
		// A single lazy quantifier has the shortest match, which is what Go finds by default.
		if re.longest {
			compiled.Longest()
		}
		return compiled, nil
	}
	var err error
	if re.Regexp, err = compile(whole.text); err != nil {
		return nil, err
	}
	if t.unicode && t.hasBoundary {
		re.isWord = membersOf(rules, "word")
		re.marked, err = compile(markedPattern(re.String()))
	}
	return re, err
}

// extracts returns an error if the pattern could match another part of a text than in PostgreSQL. If groups is set, it
// also returns an error if the captured groups could differ.
func (re *regex) extracts(groups bool) error {
	switch {
	case re.lazy:
		return pgerror.New(pgerror.FeatureNotSupported,
			"a lazy quantifier beside other quantifiers or alternatives is supported only in a test; write [^x]* for .*?x")
	case groups && re.ambiguous && re.NumSubexp() > 0:
		return pgerror.New(pgerror.FeatureNotSupported,
			"groups are not supported where alternatives begin alike, or where a repeated group is nested or varies in "+
				"length; use character classes")
	}
	return nil
}

type translator struct {
	rest          string
	rules         string // see Locale.regexRules
	fold, unicode bool
	classes       int // that Locale.Unicode has extended
	depth         int
	choices, lazy int // the quantifiers and bars, and the lazy quantifiers
	ambiguous     bool
	hasBoundary   bool // the pattern has \y or \Y
	err           error
}

// piece is a translated part of a pattern.
type piece struct {
	text    string
	literal string // the characters that it begins with in any match
	exact   bool   // it matches only literal
	empty   bool   // it can match an empty text
	varies  bool   // its matches can differ in length
	group   bool
	anchor  bool
	// starts is set if the piece is ^ or one of some literals, and has their first bytes.
	starts string
}

func (t *translator) fail(code pgerror.Code, reason string) {
	t.rest = ""
	if t.err == nil {
		t.err = pgerror.New(code, reason)
	}
}

func (t *translator) skip(prefix string) (ok bool) {
	t.rest, ok = strings.CutPrefix(t.rest, prefix)
	return ok
}

func (t *translator) next() rune {
	r, size := utf8.DecodeRuneInString(t.rest)
	t.rest = t.rest[size:]
	if size == 0 {
		t.fail(pgerror.InvalidRegularExpression, "ends too early")
	}
	return r
}

func (t *translator) alternatives() piece {
	branches := []piece{t.sequence()}
	for t.skip("|") {
		branches = append(branches, t.sequence())
		t.choices++
	}
	if len(branches) == 1 {
		return branches[0]
	}
	p := piece{varies: true}
	var texts, literals []string
	for _, b := range branches {
		texts = append(texts, b.text)
		p.empty = p.empty || b.empty
		if b.text != "^" && b.text != "$" {
			literals = append(literals, b.literal)
		}
	}
	slices.Sort(literals)
	for i, l := range literals {
		t.ambiguous = t.ambiguous || l == "" || i > 0 && strings.HasPrefix(l, literals[i-1])
		if slices.Contains(texts, "^") && l != "" {
			p.starts += l[:1]
		}
	}
	p.text = strings.Join(texts, "|")
	return p
}

func (t *translator) sequence() piece {
	all := piece{exact: true, empty: true}
	starts := ""
	for t.rest != "" && t.rest[0] != '|' && t.rest[0] != ')' {
		p := t.quantified(t.atom())
		// In (^|&)x, the x decides between the alternatives.
		t.ambiguous = t.ambiguous || starts != "" && (p.literal == "" || strings.Contains(starts, p.literal[:1]))
		starts = p.starts
		if all.exact {
			all.literal += p.literal
		}
		all.text = all.text + p.text
		all.exact = all.exact && p.exact
		all.empty = all.empty && p.empty
		all.varies = all.varies || p.varies
	}
	t.ambiguous = t.ambiguous || starts != ""
	return all
}

var bounds = regexp.MustCompile(`^(?:[*+?]|\{(\d{1,3})(,(\d{0,3}))?\})`)

func (t *translator) quantified(p piece) piece {
	m := bounds.FindStringSubmatch(t.rest)
	if m == nil {
		return p
	}
	t.skip(m[0])
	least, _ := strconv.Atoi(m[1])
	most, _ := strconv.Atoi(m[3])
	if p.anchor || max(least, most) > 255 || len(m[1]) > 1 && m[1][0] == '0' || len(m[3]) > 1 && m[3][0] == '0' {
		t.fail(pgerror.InvalidRegularExpression, "has an invalid quantifier")
	}
	fixed := m[1] != "" && m[2] == ""
	t.ambiguous = t.ambiguous || p.group && (t.depth > 0 || p.empty || p.varies && m[0] != "?") || p.starts != ""
	q := piece{text: p.text + m[0], empty: p.empty || least == 0 && m[0] != "+", varies: p.varies || !fixed}
	if !fixed {
		t.choices++
	}
	if t.skip("?") && !fixed {
		q.text, t.lazy = q.text+"?", t.lazy+1
	}
	return q
}

// classes are the escapes for sets of characters, and constraints those for positions. In Go, both know only ASCII.
var (
	classes = map[rune]string{
		'd': "[:digit:]", 's': "[:space:]", 'w': "[:word:]", 'D': "[:^digit:]", 'S': "[:^space:]", 'W': "[:^word:]",
	}
	constraints = map[rune]string{'A': "^", 'Z': "$", 'y': `\b`, 'Y': `\B`}
	controls    = map[rune]rune{'a': '\a', 'b': '\b', 'B': '\\', 'e': 0x1b, 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t', 'v': '\v'}
)

func (t *translator) atom() piece {
	r := t.next()
	switch r {
	case '(':
		return t.group()
	case '[':
		return piece{text: t.bracket()}
	case '.':
		return piece{text: "."}
	case '^', '$':
		return piece{text: string(r), empty: true, anchor: true}
	case '*', '+', '?':
		t.fail(pgerror.InvalidRegularExpression, "has a quantifier without an operand")
	case '{':
		if t.rest != "" && t.rest[0]-'0' < 10 {
			t.fail(pgerror.InvalidRegularExpression, "has an invalid quantifier")
		}
	case '\\':
		r = t.next()
		if classes[r] != "" {
			return piece{text: "[" + t.class(classes[r]) + "]"}
		}
		t.hasBoundary = t.hasBoundary || r == 'y' || r == 'Y'
		if constraints[r] != "" {
			return piece{text: constraints[r], empty: true, anchor: true}
		}
		r = t.escaped(r)
	}
	p := piece{text: "[" + t.span(r, r) + "]", literal: string(r), exact: true}
	if t.fold && t.unicode {
		p.literal = strings.ToLower(strings.ToUpper(p.literal))
	} else if t.fold {
		p.literal = lower(p.literal)
	}
	return p
}

// class returns a class such as [:alpha:] in the form for a bracket expression.
func (t *translator) class(class string) string {
	if !t.unicode {
		return class
	}
	t.classes++
	if t.classes > maxUnicodeClasses {
		t.fail(pgerror.InvalidRegularExpression, "has too many classes")
	}
	return rangesOf(t.rules, class)
}

func (t *translator) group() piece {
	open := "("
	if t.skip("?:") {
		open = "(?:"
	} else if t.skip("?") {
		t.fail(pgerror.FeatureNotSupported, "has a lookahead, a lookbehind or an option, which are not supported")
	}
	t.depth++
	if t.depth > 100 {
		t.fail(pgerror.InvalidRegularExpression, "is nested too deeply")
	}
	p := t.alternatives()
	t.depth--
	if !t.skip(")") {
		t.fail(pgerror.InvalidRegularExpression, "has unbalanced parentheses")
	}
	p.text = open + p.text + ")"
	p.group = true
	p.anchor = false
	return p
}

// escaped returns the character that a backslash and r stand for.
func (t *translator) escaped(r rune) rune {
	if c, ok := controls[r]; ok {
		return c
	}
	if r < utf8.RuneSelf && isAlphanumeric(byte(r)) {
		t.fail(pgerror.FeatureNotSupported, `has the escape \`+string(r)+", which is not supported")
	}
	return r
}

// span writes a range for a bracket expression, with the other case of its letters if case is ignored.
func (t *translator) span(from, to rune) string {
	text := fmt.Appendf(nil, `\x{%x}-\x{%x}`, from, to)
	if t.fold && t.unicode {
		return string(append(text, otherCases(from, to)...))
	}
	for r := max(from, 'A'); t.fold && r <= min(to, 'z'); r++ {
		if isLetter(byte(r)) {
			text = append(text, byte(r)^0x20)
		}
	}
	return string(text)
}

func (t *translator) bracket() string {
	var text strings.Builder
	if t.skip("^") {
		text.WriteByte('^')
	}
	for first := true; t.err == nil && (first || !t.skip("]")); first = false {
		from, class := t.member()
		to := from
		if !strings.HasPrefix(t.rest, "-]") && t.skip("-") {
			var other string
			to, other = t.member()
			if class+other != "" || to < from || strings.HasPrefix(t.rest, "-") && !strings.HasPrefix(t.rest, "-]") {
				t.fail(pgerror.InvalidRegularExpression, "has an invalid range")
			}
		}
		text.WriteString(class)
		if class == "" {
			text.WriteString(t.span(from, to))
		}
	}
	return "[" + text.String() + "]"
}

var namedClass = regexp.MustCompile(`^\[:(alnum|alpha|ascii|blank|digit|graph|lower|print|punct|space|upper|word|xdigit):\]`)

// member reads a character or a class within brackets.
func (t *translator) member() (r rune, class string) {
	class = namedClass.FindString(t.rest)
	if class != "" {
		t.skip(class)
		if t.fold && (class == "[:lower:]" || class == "[:upper:]") {
			class = "[:alpha:]"
		}
		return 0, t.class(class)
	}
	if t.skip("[:") || t.skip("[.") || t.skip("[=") {
		t.fail(pgerror.InvalidRegularExpression, "has a class that is not supported")
	}
	r = t.next()
	if r != '\\' {
		return r, ""
	}
	r = t.next()
	if classes[r] != "" {
		return 0, t.class(classes[r])
	}
	return t.escaped(r), ""
}
