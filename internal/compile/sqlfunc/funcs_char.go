package sqlfunc

import "strings"

// A char(n) is padded with spaces, which do not count in comparisons and which a cast to text removes. Most functions
// get it through that cast. Those of this file see the padding, as in PostgreSQL.

var unpadded = helper("unpadded(bpchar) text", pure1(unpad))

func init() {
	define("octet_length(bpchar) int4", pure1(octets))
	for _, name := range []string{"~~", "~~*", "!~~", "!~~*", "~", "~*", "!~", "!~*"} {
		localRewrite(name+"(bpchar,text) bool", func(l Locale, args []Value) (Value, error) {
			return l.Call(name, outputText(args[0]), args[1])
		})
	}
}

func unpad(s string) string { return strings.TrimRight(s, " ") }

func padTo(s string, length int) string { return s + strings.Repeat(" ", length-int(characters(s))) }

// MixesCharAndText reports whether one type is a char and the other a text, or they are arrays of those.
func MixesCharAndText(a, b Type) bool {
	return a.Elem().IsString() && b.Elem().IsString() && a.Array == b.Array && a.Kind != b.Kind
}

// comparableWithChar is Comparable for a char and another string. With a text, both are compared as text, so that its
// trailing spaces count. A constant gets the length of the char if it fits, so that equality needs no conversion.
func comparableWithChar(l, r Value) (_, _ Value) {
	if l.Type == Text || r.Type == Text {
		return convert(l, Text), convert(r, Text)
	}
	asChar := func(v Value) Value {
		if v.Type.Is(Char) {
			return v
		}
		v.infer(Char)
		return Value{X: v.X, Type: Char}
	}
	l, r = asChar(l), asChar(r)
	if constant, ok := r.known(); ok {
		if fitted, err := fitValue(constant, l.Type, false); err == nil {
			r = Constant(l.Type, fitted)
		}
	}
	return l, r
}
