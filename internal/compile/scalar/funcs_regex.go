package scalar

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

func init() {
	extraction := func(name string, result vec.Type, run regexLoop) *Function {
		f := extra(name,
			overload{params: params(tString, tString), result: result, constant: 1, prepare: run.prepare},
			overload{params: params(tString, tString, tInt), result: result, constant: 1, prepare: run.prepare})
		f.nullable = true
		return f
	}
	registerExtra(
		extraction("regex_extract", tString, regexExtract),
		extraction("regex_extract_all", tStrings, regexExtractAll).builds(splits),
		extra("regex_replace", overload{
			params: params(tString, tString, tString), result: tString, constant: 1, prepare: regexLoop(regexReplace).prepare,
		}).builds(repeatsLast),
	)
}

// regexLoop computes row r of a function whose second argument is the pattern re.
type regexLoop func(re *regexp.Regexp, m *machine, args []*vec.Column, r int32, out *vec.Column) error

func (f regexLoop) prepare(pattern value.Value) (loop, error) {
	re, err := compileRegex(pattern.Str())
	if err != nil {
		return nil, err
	}
	return func(c *callKernel, m *machine, args []*vec.Column, sel []int32, out *vec.Column) {
		for _, r := range sel {
			if err := f(re, m, args, r, out); err != nil {
				c.fail(r, err)
			}
		}
	}, nil
}

// compileRegex refuses a pattern that is longer than maxPattern.
func compileRegex(pattern string) (*regexp.Regexp, error) {
	if len(pattern) > maxPattern {
		return nil, fmt.Errorf("a pattern may have %d bytes, this has %d", maxPattern, len(pattern))
	}
	return regexp.Compile(pattern)
}

// groupArgument returns the group to extract: the third argument, or else the first group, or else the whole match.
func groupArgument(re *regexp.Regexp, args []*vec.Column, r int32) (int, error) {
	if len(args) < 3 {
		return min(re.NumSubexp(), 1), nil
	}
	group := args[2].Int[r]
	if group < 0 || group > int64(re.NumSubexp()) {
		return 0, fmt.Errorf("the pattern has no group %d", group)
	}
	return int(group), nil
}

// submatch returns a group of a match in s, and whether it took part in the match.
func submatch(s []byte, match []int, group int) ([]byte, bool) {
	if match == nil || match[2*group] < 0 {
		return nil, false
	}
	return s[match[2*group]:match[2*group+1]], true
}

// allMatches finds the matches in s, unless there are more than the record can afford.
func allMatches(re *regexp.Regexp, s []byte, m *machine, r int32, out *vec.Column) ([][]int, bool) {
	size := value.Size + 16*(re.NumSubexp()+1)
	matches := re.FindAllSubmatchIndex(s, m.remaining(r)/size+1)
	return matches, m.charge(r, len(matches)*size, out)
}

func regexExtract(re *regexp.Regexp, _ *machine, args []*vec.Column, r int32, out *vec.Column) error {
	group, err := groupArgument(re, args, r)
	if err != nil {
		return err
	}
	s, found := args[0].Str[r], false
	out.Str[r], found = submatch(s, re.FindSubmatchIndex(s), group)
	if !found {
		out.SetNull(int(r))
	}
	return nil
}

func regexExtractAll(re *regexp.Regexp, m *machine, args []*vec.Column, r int32, out *vec.Column) error {
	group, err := groupArgument(re, args, r)
	if err != nil {
		return err
	}
	s, start := args[0].Str[r], out.Elems.Len()
	matches, ok := allMatches(re, s, m, r, out)
	if !ok {
		return nil
	}
	for _, match := range matches {
		if text, found := submatch(s, match, group); found {
			out.Elems.AppendStr(text)
		} else {
			out.Elems.AppendNull()
		}
	}
	out.EndList(int(r), start)
	return nil
}

func regexReplace(re *regexp.Regexp, m *machine, args []*vec.Column, r int32, out *vec.Column) error {
	s := args[0].Str[r]
	matches, ok := allMatches(re, s, m, r, out)
	if !ok {
		return nil
	}
	m.text = m.text[:0]
	add := func(text []byte) bool {
		// Empty parts cost a byte, so that the budget bounds the time as well.
		if ok = ok && m.charge(r, max(len(text), 1), out); ok {
			m.text = append(m.text, text...)
		}
		return ok
	}
	end := 0
	for _, match := range matches {
		if !add(s[end:match[0]]) {
			return nil
		}
		for rest := args[2].Str[r]; ok && len(rest) > 0; {
			literal, group, after, err := nextReference(re, rest)
			if err != nil {
				return err
			}
			if add(literal) && group >= 0 {
				text, _ := submatch(s, match, group)
				add(text)
			}
			rest = after
		}
		end = match[1]
	}
	if add(s[end:]) {
		out.Str[r] = m.arena.Copy(m.text)
	}
	return nil
}

// nextReference splits a replacement at its first reference to a group: $1, ${1} or ${name}. group is -1 if literal is
// not followed by one. $$ is a dollar sign. Unlike in regexp.Expand, $1_ is group 1 and an underscore, and a group that
// does not exist is an error.
func nextReference(re *regexp.Regexp, template []byte) (literal []byte, group int, rest []byte, err error) {
	literal, rest, found := bytes.Cut(template, []byte("$"))
	if !found {
		return literal, -1, nil, nil
	}
	after := bytes.TrimLeft(rest, "0123456789")
	name := rest[:len(rest)-len(after)]
	if end := bytes.IndexByte(rest, '}'); end > 0 && rest[0] == '{' {
		name, after = rest[1:end], rest[end+1:]
	} else if len(name) == 0 {
		return template[:len(literal)+1], -1, bytes.TrimPrefix(rest, []byte("$")), nil
	}
	group = re.SubexpIndex(vec.Text(name))
	if group < 0 {
		if group, err = strconv.Atoi(vec.Text(name)); err != nil || group < 0 || group > re.NumSubexp() {
			return nil, 0, nil, fmt.Errorf("the pattern has no group %.40s", name)
		}
	}
	return literal, group, after, nil
}

// maxPattern bounds the length of a regular expression, in bytes.
const maxPattern = 16 << 10
