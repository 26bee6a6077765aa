package sqlfunc

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

func init() {
	define("||(text,text) text", pure2(func(a, b string) string { return a + b }))
	define("length(text) int4", pure1(characters))
	alias("char_length(text) int4", "length")
	alias("character_length(text) int4", "length")
	define("octet_length(text) int4", pure1(octets))
	define("lower(text) text", pure1(lower)).usesCaseRules = true
	define("upper(text) text", pure1(func(s string) string { return flipCase(s, 'a') })).usesCaseRules = true
	define("initcap(text) text", pure1(initcap)).usesCaseRules = true
	define("reverse(text) text", pure1(func(s string) string {
		all := []rune(s)
		slices.Reverse(all)
		return string(all)
	}))

	for _, name := range []string{"substr", "substring"} {
		define(name+"(text,int4,int4) text!", fn3(substring))
		define(name+"(text,int4) text", pure2(func(s string, from int64) string { return s[offsetOf(s, from-1):] }))
	}
	define("left(text,int4) text", pure2(func(s string, n int64) string {
		if n < 0 {
			n += characters(s)
		}
		return s[:offsetOf(s, n)]
	}))
	define("right(text,int4) text", pure2(func(s string, n int64) string {
		if n < 0 {
			return s[offsetOf(s, int64(-int32(n))):]
		}
		return s[offsetOf(s, characters(s)-n):]
	}))
	define("overlay(text,text,int4,int4) text!", fnN(func(a []value.Value) (string, error) {
		return overlay(a[0].Str(), a[1].Str(), a[2].Int(), a[3].Int())
	}))
	define("overlay(text,text,int4) text!", fn3(func(s, with string, from int64) (string, error) {
		return overlay(s, with, from, characters(with))
	}))
	define("strpos(text,text) int4", pure2(func(s, part string) int64 {
		if before, _, found := strings.Cut(s, part); found {
			return characters(before) + 1
		}
		return 0
	}))
	alias("position(text,text) int4", "strpos")
	define("starts_with(text,text) bool", pure2(strings.HasPrefix))
	alias("^@(text,text) bool", "starts_with")
	define("split_part(text,text,int4) text!", fn3(splitPart))

	for name, trim := range map[string]func(string, func(rune) bool) string{ // order: each name is defined by itself
		"btrim": strings.TrimFunc, "ltrim": strings.TrimLeftFunc, "rtrim": strings.TrimRightFunc,
	} {
		define(name+"(text,text) text", costly2(func(c scalar.Caller, s, set string) (string, error) {
			return trim(s, func(r rune) bool {
				c.Spend(len(set))
				return strings.ContainsRune(set, r)
			}), nil
		}))
		alias(name+"(text) text", name, literal(" "))
	}
	for _, name := range []string{"lpad", "rpad"} {
		define(name+"(text,int4,text) text", fn3(func(s string, n int64, fill string) (string, error) {
			return pad(s, n, fill, name == "lpad")
		})).size = sizeByCount
		alias(name+"(text,int4) text", name, literal(" "))
	}
	define("repeat(text,int4) text", fn2(func(s string, n int64) (string, error) {
		if err := affordable(int64(len(s)) * n); err != nil || n <= 0 {
			return "", err
		}
		return strings.Repeat(s, int(n)), nil
	})).size = sizeByCount
	define("replace(text,text,text) text", fn3(func(s, from, to string) (string, error) {
		if err := affordable(int64(strings.Count(s, from)) * int64(len(to))); err != nil || from == "" {
			return s, err
		}
		return strings.ReplaceAll(s, from, to), nil
	})).size = sizeByReplacement
	define("translate(text,text,text) text", costly(func(c *scalar.Caller) kernel {
		return fn3(func(s, from, to string) (string, error) { return translate(*c, s, from, to), nil })
	}))

	define("ascii(text) int4", pure1(func(s string) int64 {
		for _, r := range s {
			return int64(r)
		}
		return 0
	}))
	define("chr(int4) text!", fn1(func(n int64) (string, error) {
		if n == 0 || !utf8.ValidRune(rune(n)) {
			code := pgerror.ProgramLimitExceeded
			if n < 0 {
				code = pgerror.InvalidParameterValue
			}
			return "", pgerror.Errorf(code, "there is no character %d", n)
		}
		return string(rune(n)), nil
	}))

	variadics["concat"] = func(args []Value) (Value, error) { return concat("concat", append([]Value{literal("")}, args...)) }
	variadics["concat_ws"] = func(args []Value) (Value, error) { return concat("concat_ws", args) }
	variadics["format"] = format
}

func init() {
	define("||(bytea,bytea) bytea", pure2(func(a, b string) string { return a + b }))
	define("length(bytea) int4", pure1(octets))
	alias("octet_length(bytea) int4", "length")
	for _, t := range []string{"text", "bytea"} {
		define("md5("+t+") text", pure1(func(s string) string { return fmt.Sprintf("%x", md5.Sum(vec.Raw(s))) }))
	}
	define("sha256(bytea) bytea", pure1(func(s string) string {
		sum := sha256.Sum256(vec.Raw(s))
		return string(sum[:])
	}))
	define("encode(bytea,text) text!", fn2(encode)).check = checks(1, func(name string) (string, error) { return encode("", name) })
	define("decode(text,text) bytea!", fn2(decode)).check = checks(1, func(name string) (string, error) { return decode("", name) })
	define("convert_to(text,text) bytea!", fn2(recode)).check = checks(1, func(name string) (string, error) { return recode("", name) })
	define("convert_from(bytea,text) text!", fn2(recode)).check = checks(1, func(name string) (string, error) { return recode("", name) })
}

// sizeByCount is the size of a result that repeats its input as often as the second argument says.
func sizeByCount(call *scalar.Expr, args float64) float64 {
	if n := call.Args[1]; isConstant(n) {
		return float64(max(n.Value.Int(), 1)) * (args + 1)
	}
	return scalar.MaxMemory
}

// sizeByReplacement is the size of a result that can have the third argument in place of each byte of the first.
func sizeByReplacement(call *scalar.Expr, args float64) float64 {
	if with := call.Args[2]; isConstant(with) {
		return float64(len(with.Value.Str())+1) * args
	}
	return args * args
}

func characters(s string) int64 { return int64(utf8.RuneCountInString(s)) }
func octets(s string) int64     { return int64(len(s)) }

// offsetOf returns the length in bytes of the first n characters.
func offsetOf(s string, n int64) int {
	for i := range s {
		n--
		if n < 0 {
			return i
		}
	}
	return len(s)
}

func lower(s string) string { return flipCase(s, 'A') }

// flipCase changes the case of the 26 letters from first on. The collation C knows no other letters.
func flipCase(s string, first byte) string {
	out := []byte(s)
	for i, c := range out {
		if c-first < 26 {
			out[i] ^= 0x20
		}
	}
	return vec.Text(out)
}

func isLetter(c byte) bool       { return c|0x20-'a' < 26 }
func isAlphanumeric(c byte) bool { return isLetter(c) || c-'0' < 10 }

func initcap(s string) string {
	out := []byte(lower(s))
	for i, c := range out {
		if isLetter(c) && (i == 0 || !isAlphanumeric(out[i-1])) {
			out[i] ^= 0x20
		}
	}
	return vec.Text(out)
}

func substring(s string, from, n int64) (string, error) {
	if n < 0 {
		return "", pgerror.New(pgerror.SubstringError, "the length of a substring cannot be negative")
	}
	s = s[offsetOf(s, from-1):]
	return s[:offsetOf(s, n+min(from-1, 0))], nil
}

func overlay(s, with string, from, n int64) (string, error) {
	if from < 1 || from+n > math.MaxInt32 {
		code := pgerror.SubstringError
		if from >= 1 {
			code = pgerror.NumericValueOutOfRange
		}
		return "", pgerror.New(code, "the position is out of range")
	}
	return s[:offsetOf(s, from-1)] + with + s[offsetOf(s, from+n-1):], nil
}

func splitPart(s, separator string, n int64) (string, error) {
	switch {
	case n == 0:
		return "", pgerror.New(pgerror.InvalidParameterValue, "the position of a field cannot be zero")
	case separator == "" && (n == 1 || n == -1):
		return s, nil
	case separator == "":
		return "", nil
	case n < 0:
		n += int64(strings.Count(s, separator)) + 2
	}
	for part := range strings.SplitSeq(s, separator) {
		n--
		if n == 0 {
			return part, nil
		}
	}
	return "", nil
}

func pad(s string, n int64, fill string, left bool) (string, error) {
	missing := n - characters(s)
	if missing <= 0 || fill == "" {
		return s[:offsetOf(s, n)], nil
	}
	times := missing/characters(fill) + 1
	if err := affordable(times * int64(len(fill))); err != nil {
		return "", err
	}
	fill = strings.Repeat(fill, int(times))
	fill = fill[:offsetOf(fill, missing)]
	if left {
		return fill + s, nil
	}
	return s + fill, nil
}

func translate(c scalar.Caller, s, from, to string) string {
	replacements := []rune(to)
	return strings.Map(func(r rune) rune {
		c.Spend(len(from))
		at := strings.IndexRune(from, r)
		if at < 0 {
			return r
		}
		if i := int(characters(from[:at])); i < len(replacements) {
			return replacements[i]
		}
		return -1
	}, s)
}

var joined = helper("concat_ws(text) text?", withNulls(func(args []value.Value) (string, error) {
	if args[0].IsNull() {
		return "", errNull
	}
	var parts []string
	for _, a := range args[1:] {
		if !a.IsNull() {
			parts = append(parts, a.Str())
		}
	}
	return join(parts, args[0].Str())
}))

func join(parts []string, separator string) (string, error) {
	if err := affordable(int64(len(parts)) * int64(len(separator))); err != nil {
		return "", err
	}
	return strings.Join(parts, separator), nil
}

// concat joins the arguments after the first, which is the separator.
func concat(name string, args []Value) (Value, error) {
	if len(args) < 2 {
		return Value{}, mistake(pgerror.UndefinedFunction, "", "%s needs a value to join", name)
	}
	separator, err := Cast(args[0], Text, Implicit)
	if err != nil {
		return Value{}, err
	}
	xs := []*scalar.Expr{separator.X}
	for _, a := range args[1:] {
		xs = append(xs, outputText(a).X)
	}
	return Value{X: joined.node(xs...), Type: Text}, nil
}

// format supports %s and %% in a constant format, which makes it a form of concat.
func format(args []Value) (Value, error) {
	unsupported := mistake(pgerror.FeatureNotSupported, "join the parts with || or concat",
		"format needs a constant text with one %%s for each further argument")
	if len(args) == 0 || args[0].Type != Unknown && !args[0].Type.Is(Text) {
		return Value{}, unsupported
	}
	text, ok := args[0].known()
	if !ok {
		return Value{}, unsupported
	}
	parts := []Value{literal("")}
	for rest := text.Str(); ; rest = rest[1:] {
		before, after, found := strings.Cut(rest, "%")
		parts = append(parts, literal(before))
		rest = after
		switch {
		case !found:
			return concat("format", parts)
		case strings.HasPrefix(rest, "%"):
			parts = append(parts, literal("%"))
		case strings.HasPrefix(rest, "s") && len(args) > 1:
			parts = append(parts, args[1])
			args = args[1:]
		case strings.IndexAny(rest, "IL-*0123456789") != 0: // PostgreSQL refuses it too
			return Value{}, pgerror.Wrap(pgerror.InvalidParameterValue, unsupported)
		default:
			return Value{}, unsupported
		}
	}
}

// outputText is a cast to text, except that a boolean is t or f, and a char keeps its padding.
func outputText(v Value) Value {
	if v.Type.Is(Char) || v.Type.IsOpaque() {
		return Value{X: v.X, Type: Text}
	}
	text := must(Cast(v, Text, Explicit))
	if v.Type == Bool {
		return must(Call("left", text, integer(1)))
	}
	return text
}

func encode(s, encoding string) (string, error) {
	switch lower(encoding) {
	case "hex":
		return hex.EncodeToString(vec.Raw(s)), nil
	case "base64":
		const line = 57 // bytes, which are 76 characters
		var out []byte
		for part := range slices.Chunk(vec.Raw(s), line) {
			out = base64.StdEncoding.AppendEncode(out, part)
			if len(part) == line {
				out = append(out, '\n')
			}
		}
		return vec.Text(out), nil
	}
	return "", pgerror.Errorf(pgerror.InvalidParameterValue,
		"the encoding %.20q is not supported; use hex or base64", encoding)
}

func decode(s, encoding string) (string, error) {
	switch lower(encoding) {
	case "hex":
		b, err := pgtext.ParseHex(s)
		return vec.Text(b), err
	case "base64":
		b, err := base64.StdEncoding.DecodeString(strings.ReplaceAll(strings.ReplaceAll(s, " ", ""), "\t", ""))
		return vec.Text(b), pgerror.Wrap(pgerror.InvalidParameterValue, err)
	}
	return encode("", encoding)
}

func recode(s, encoding string) (string, error) {
	switch {
	case lower(encoding) != "utf8" && lower(encoding) != "utf-8":
		return "", pgerror.Errorf(pgerror.InvalidParameterValue,
			"the encoding %.20q is not supported; use UTF8", encoding)
	case !utf8.ValidString(s) || strings.Contains(s, "\x00"):
		return "", pgerror.New(pgerror.CharacterNotInRepertoire, "the bytes are not valid UTF-8, or one is zero")
	}
	return s, nil
}
