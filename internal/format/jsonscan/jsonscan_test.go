package jsonscan

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/buger/jsonparser"
	"pgregory.net/rapid"
)

func TestScan(t *testing.T) {
	s := New([]string{"user", "n", "x"})
	for _, c := range []struct {
		doc  string
		want string // kind:raw of each field
	}{
		{`{}`, "missing: missing: missing:"},
		{` { } `, "missing: missing: missing:"},
		{`{"user":"ann","n":12}`, "a string:ann an integer:12 missing:"},
		{`{ "n" : -0 , "user" : null }`, "null:null an integer:-0 missing:"},
		{`{"a":{"user":1,"b":[{},[]]},"user":true,"x":[1, 2]}`, "true:true missing: an array:[1, 2]"},
		{`{"x":{"user":"in"},"n":1.50e3}`, `missing: a number with a fraction or an exponent:1.50e3 an object:{"user":"in"}`},
		{`{"us\u0065r":"\"q\"","n":false}`, `a string:\"q\" false:false missing:`},
		{`{"\ud800":1,"user":""}`, "a string: missing: missing:"},
		{`{"user":"grüße 𝄞 and more than eight"}`, "a string:grüße 𝄞 and more than eight missing: missing:"},
		{`{"a":1,"a":2,"n":9223372036854775808}`, "missing: an integer:9223372036854775808 missing:"},
	} {
		out := make([]Field, 3)
		for range 2 { // the second time with the shape known
			if err := s.Scan([]byte(c.doc), out); err != nil {
				t.Fatalf("%s: %v", c.doc, err)
			}
			var got []string
			for _, f := range out {
				got = append(got, fmt.Sprintf("%v:%s", f.Kind, f.Raw))
			}
			if g := strings.Join(got, " "); g != c.want {
				t.Errorf("%s\n got %s\nwant %s", c.doc, g, c.want)
			}
		}
	}
}

func TestScanRefuses(t *testing.T) {
	deep := func(n int) string { return `{"a":` + strings.Repeat("[", n) + strings.Repeat("]", n) + `}` }
	for _, c := range []struct{ doc, want string }{
		{``, "the text ends too early, at byte 1"},
		{`  `, "the text ends too early, at byte 3"},
		{`[1]`, "invalid character '[' where an object must begin, at byte 1"},
		{`"x"`, `invalid character '"' where an object must begin, at byte 1`},
		{`{`, "the text ends too early, at byte 2"},
		{`{"a"`, "the text ends too early, at byte 5"},
		{`{"a" 1}`, "invalid character '1' after a name, where a colon is due, at byte 6"},
		{`{a:1}`, "invalid character 'a' where a name in quotes is due, at byte 2"},
		{`{"a":}`, "invalid character '}' where a value is due, at byte 6"},
		{`{"a":1,}`, "invalid character '}' where a name in quotes is due, at byte 8"},
		{`{"a":1 "b":2}`, `invalid character '"' after an object's member, at byte 8`},
		{`{"a":1}x`, "invalid character 'x' after the object, at byte 8"},
		{`{"a":1}{"a":1}`, "invalid character '{' after the object, at byte 8"},
		{`{"a":01}`, "invalid character '1' after an object's member, at byte 7"},
		{`{"a":+1}`, "invalid character '+' where a value is due, at byte 6"},
		{`{"a":1.}`, "invalid character '}' in a number, at byte 8"},
		{`{"a":1e}`, "invalid character '}' in a number, at byte 8"},
		{`{"a":-}`, "invalid character '}' in a number, at byte 7"},
		{`{"a":-`, "the text ends too early, at byte 7"},
		{`{"a":NaN}`, "invalid character 'N' where a value is due, at byte 6"},
		{`{"a":nul}`, "invalid character '}' in a word: only true, false and null are words, at byte 9"},
		{`{"a":tru`, "the text ends too early, at byte 9"},
		{`{"a":[1 2]}`, "invalid character '2' after an array's element, at byte 9"},
		{`{"a":[1,]}`, "invalid character ']' where a value is due, at byte 9"},
		{`{"a":"\x"}`, "invalid character 'x' in an escape, at byte 8"},
		{`{"a":"\u12g4"}`, "invalid character 'g' in an escape, at byte 11"},
		{"{\"a\":\"b\tc\"}", `invalid character '\t' in a string: it must be escaped, at byte 8`},
		{"{\"a\":\"b\xffc\"}", "byte 0xff is not UTF-8, at byte 8"},
		{"{\"a\":\"\xed\xa0\x80\"}", "byte 0xed is not UTF-8, at byte 7"},
		{"{\"a\xc3\":1}", "byte 0xc3 is not UTF-8, at byte 4"},
		{"\ufeff{}", `invalid character '\ufeff' where an object must begin, at byte 1`},
		{"{\"a\":\xff}", "invalid byte 0xff where a value is due, at byte 6"},
		{`{"user":1,"user":1}`, "field user occurs twice, at byte 18"},
		{`{"user":1,"\u0075ser":null}`, "field user occurs twice, at byte 23"},
		{deep(MaxDepth), "more than 512 levels of objects and arrays, at byte 517"},
	} {
		err := New([]string{"user"}).Scan([]byte(c.doc), make([]Field, 1))
		if err == nil || err.Error() != c.want {
			t.Errorf("%.40s\n got %v\nwant %s", c.doc, err, c.want)
		}
		if _, ok := errors.AsType[*Error](err); !ok {
			t.Errorf("%.40s: %T is no *Error", c.doc, err)
		}
	}
	if err := New(nil).Scan([]byte(deep(MaxDepth-1)), nil); err != nil {
		t.Errorf("%d levels: %v", MaxDepth, err)
	}
}

func TestNewPanicsOnRepeatedField(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("a repeated field was taken")
		}
	}()
	New([]string{"a", "b", "a"})
}

// valid tells what Scan must accept.
func valid(doc []byte) bool {
	return json.Valid(doc) && utf8.Valid(doc) && bytes.HasPrefix(bytes.TrimLeft(doc, " \t\r\n"), []byte("{"))
}

func FuzzScan(f *testing.F) {
	for _, s := range []string{
		`{"user":"ann","page":"/p/1","ms":12,"n":3}`, `{"a":[1,-2.5e+3,{"b":null}],"c":"\u00e9\n"}`, `{}`, `{"a":tru}`, "{\"a\":\"\xff\"}",
		`{"user": "abcdefgh\\\"", "n":[[[]]] } `, `{"a":1}}`, `{"n":0.0e-0}`,
	} {
		f.Add([]byte(s))
	}
	warm := New([]string{"user", "n"})
	f.Fuzz(func(t *testing.T, doc []byte) {
		out := make([]Field, 2)
		err := warm.Scan(doc, out)
		cold := make([]Field, 2)
		if err2 := New([]string{"user", "n"}).Scan(doc, cold); fmt.Sprint(err) != fmt.Sprint(err2) {
			t.Fatalf("%q: %v after other documents, %v at first", doc, err, err2)
		}
		var e *Error
		if errors.As(err, &e) && (strings.Contains(e.Msg, "twice") || strings.Contains(e.Msg, "levels")) {
			return
		}
		if (err == nil) != valid(doc) {
			t.Fatalf("%q: %v, encoding/json says %v", doc, err, valid(doc))
		}
		if err != nil {
			if e.Offset < 0 || e.Offset > len(doc) {
				t.Fatalf("%q: offset %d", doc, e.Offset)
			}
			return
		}
		checkAgainstJSON(t, doc, []string{"user", "n"}, out)
		checkAgainstJSON(t, doc, []string{"user", "n"}, cold)
	})
}

type fataler interface {
	Fatalf(format string, args ...any)
}

func checkAgainstJSON(t fataler, doc []byte, fields []string, out []Field) {
	var want map[string]json.RawMessage
	if err := json.Unmarshal(doc, &want); err != nil {
		t.Fatalf("%q: %v", doc, err)
	}
	for i, name := range fields {
		raw, found := want[name]
		f := out[i]
		if !found {
			if f.Kind != Missing {
				t.Fatalf("%q: %s is %v", doc, name, f.Kind)
			}
			continue
		}
		d := json.NewDecoder(bytes.NewReader(raw))
		d.UseNumber()
		var v any
		if err := d.Decode(&v); err != nil {
			t.Fatalf("%q: %v", doc, err)
		}
		switch v := v.(type) {
		case string:
			got, err := Unescape(nil, f.Raw)
			if f.Kind != String || f.Escaped != bytes.ContainsRune(f.Raw, '\\') {
				t.Fatalf("%q: %s is %v %q, want the string %q", doc, name, f.Kind, f.Raw, v)
			}
			if err != nil && !strings.ContainsRune(v, utf8.RuneError) || err == nil && string(got) != v {
				t.Fatalf("%q: %s is %q, %v; want %q", doc, name, got, err, v)
			}
		case json.Number:
			if string(f.Raw) != v.String() || (f.Kind == Number) == strings.ContainsAny(v.String(), ".eE") {
				t.Fatalf("%q: %s is %v %q, want %s", doc, name, f.Kind, f.Raw, v)
			}
			n, err := v.Int64()
			if got, ok := ParseInt(f.Raw); ok != (err == nil) || got != n && ok {
				t.Fatalf("%q: integer %d %v, want %d %v", doc, got, ok, n, err)
			}
			x, err := v.Float64()
			if got, ok := ParseFloat(f.Raw); ok != (err == nil) || ok && math.Float64bits(got) != math.Float64bits(x) {
				t.Fatalf("%q: float %v %v, want %v %v", doc, got, ok, x, err)
			}
		default:
			if kind := map[string]Kind{"null": Null, "true": True, "false": False}[string(raw)]; kind != Missing && kind != f.Kind {
				t.Fatalf("%q: %s is %v, want %v", doc, name, f.Kind, kind)
			}
			if !bytes.Equal(f.Raw, raw) || (f.Kind == Array) != (raw[0] == '[') || (f.Kind == Object) != (raw[0] == '{') {
				t.Fatalf("%q: %s is %v %q, want %s", doc, name, f.Kind, f.Raw, raw)
			}
		}
	}
}

// text draws JSON values with white space, escapes and nesting.
func text(t *rapid.T, depth int) string {
	space := rapid.SampledFrom([]string{"", "", "", " ", "\n\t", "\r"})
	pad := func(s string) string { return space.Draw(t, "before") + s + space.Draw(t, "after") }
	n := 6
	if depth == 0 {
		n = 4
	}
	switch rapid.IntRange(0, n).Draw(t, "kind") {
	case 0:
		return pad(rapid.SampledFrom([]string{"null", "true", "false", "0", "-0", "1e999", "9223372036854775807", "-9223372036854775809"}).Draw(t, "word"))
	case 1:
		return pad(strconv.FormatInt(rapid.Int64().Draw(t, "int"), 10))
	case 2:
		return pad(strconv.FormatFloat(rapid.Float64Range(-1e300, 1e300).Draw(t, "float"), 'e', -1, 64))
	case 3, 4:
		b, _ := json.Marshal(rapid.String().Draw(t, "string"))
		return pad(string(b))
	case 5:
		var parts []string
		for range rapid.IntRange(0, 3).Draw(t, "elements") {
			parts = append(parts, text(t, depth-1))
		}
		if len(parts) == 0 {
			return "[]"
		}
		return pad("[" + strings.Join(parts, ",") + "]")
	default:
		return pad(objectText(t, depth-1))
	}
}

func objectText(t *rapid.T, depth int) string {
	names := rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"user", "n", "x", "ü", "", "a long name of a field", `us\u0065r2`, "y", "z"}), 0, 6, rapid.ID).Draw(t, "names")
	var parts []string
	for _, n := range names {
		parts = append(parts, `"`+n+`"`+rapid.SampledFrom([]string{":", " :", ": "}).Draw(t, "colon")+text(t, depth))
	}
	return "{" + strings.Join(parts, ",") + "}"
}

func TestScanAgainstEncodingJSON(t *testing.T) {
	fields := []string{"n", "user", "user2", "ü", ""}
	many := []string{"n", "user", "user2", "ü", "", "p", "q", "r"} // beyond the linear search
	warm, warmMany := New(fields), New(many)
	rapid.Check(t, func(t *rapid.T) {
		doc := []byte(objectText(t, 3))
		out, outMany := make([]Field, len(fields)), make([]Field, len(many))
		if err := warm.Scan(doc, out); err != nil {
			t.Fatalf("%s: %v", doc, err)
		}
		checkAgainstJSON(t, doc, fields, out)
		if err := warmMany.Scan(doc, outMany); err != nil {
			t.Fatalf("%s: %v", doc, err)
		}
		checkAgainstJSON(t, doc, many, outMany)
		// One changed byte: the verdict is still encoding/json's.
		i := rapid.IntRange(0, len(doc)-1).Draw(t, "at")
		doc[i] = rapid.SampledFrom([]byte("\"\\{}[],:0123456789eE+-. \x00\x1f\x80\xc3ntfu")).Draw(t, "byte")
		err := warm.Scan(doc, out)
		if err != nil && strings.Contains(err.Error(), "twice") {
			return
		}
		if (err == nil) != valid(doc) {
			t.Fatalf("%q: %v, encoding/json says %v", doc, err, valid(doc))
		}
	})
}

func TestUnescape(t *testing.T) {
	for raw, want := range map[string]string{
		`plain`: "plain", `a\"b\\c\/d\b\f\n\r\t`: "a\"b\\c/d\b\f\n\r\t", `\u00e9\u20AC`: "é€", `\ud834\uDD1E!`: "𝄞!", ``: "",
	} {
		if got, err := Unescape([]byte(">"), []byte(raw)); err != nil || string(got) != ">"+want {
			t.Errorf("%s: %q, %v", raw, got, err)
		}
	}
	for _, raw := range []string{`\ud834`, `\ud834x`, `\ud834\n`, `\ud834\u0041`, `\udd1e`, `\ud834\ud834`} {
		if got, err := Unescape(nil, []byte(raw)); !errors.Is(err, errSurrogate) {
			t.Errorf("%s: %q, %v", raw, got, err)
		}
	}
	for _, raw := range []string{`\`, `\q`, `\u12`, `\u12g4`} {
		if got, err := Unescape(nil, []byte(raw)); err == nil {
			t.Errorf("%s: %q", raw, got)
		}
	}
}

func TestParseInt(t *testing.T) {
	for raw, want := range map[string]int64{
		"0": 0, "-0": 0, "7": 7, "-12": -12, "9223372036854775807": math.MaxInt64, "-9223372036854775808": math.MinInt64, "9007199254740993": 9007199254740993,
	} {
		if got, ok := ParseInt([]byte(raw)); !ok || got != want {
			t.Errorf("%s: %d, %v", raw, got, ok)
		}
	}
	for _, raw := range []string{"", "-", "9223372036854775808", "-9223372036854775809", "18446744073709551616", "99999999999999999999", "1.0", "1e3", "+1", "x", "1 "} {
		if got, ok := ParseInt([]byte(raw)); ok {
			t.Errorf("%q: %d", raw, got)
		}
	}
}

var benchDoc = []byte(`{"user":"u0012345","page":"/products/771","ms":1764633600123,"n":17}`)

func TestScanAllocatesNothing(t *testing.T) {
	s, out := New([]string{"user", "n"}), make([]Field, 2)
	docs := [][]byte{benchDoc, []byte(`{"n": 1, "x": {"y": [1, "z"]}, "us\u0065r": "\n"}`)}
	i := 0
	if n := testing.AllocsPerRun(100, func() {
		if err := s.Scan(docs[i%2], out); err != nil {
			t.Fatal(err)
		}
		i++
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkScan(b *testing.B) {
	s, out := New([]string{"user", "n"}), make([]Field, 2)
	b.SetBytes(int64(len(benchDoc)))
	b.ReportAllocs()
	var sum int64
	for b.Loop() {
		if err := s.Scan(benchDoc, out); err != nil {
			b.Fatal(err)
		}
		n, _ := ParseInt(out[1].Raw)
		sum += n
	}
}

func BenchmarkScanShapesVary(b *testing.B) {
	s, out := New([]string{"user", "n"}), make([]Field, 2)
	docs := [][]byte{benchDoc, []byte(`{"n":17,"ms":1764633600123,"page":"/products/771","user":"u0012345"}`)}
	b.SetBytes(int64(len(benchDoc)))
	i := 0
	for b.Loop() {
		if err := s.Scan(docs[i&1], out); err != nil {
			b.Fatal(err)
		}
		i++
	}
}

func BenchmarkJSONParser(b *testing.B) {
	b.SetBytes(int64(len(benchDoc)))
	b.ReportAllocs()
	paths := [][]string{{"user"}, {"n"}}
	var sum int64
	for b.Loop() {
		jsonparser.EachKey(benchDoc, func(i int, v []byte, _ jsonparser.ValueType, err error) {
			if i == 1 {
				n, _ := jsonparser.ParseInt(v)
				sum += n
			}
		}, paths...)
	}
}

func BenchmarkEncodingJSON(b *testing.B) {
	b.SetBytes(int64(len(benchDoc)))
	b.ReportAllocs()
	var sum int64
	for b.Loop() {
		var v struct {
			User string `json:"user"`
			N    int64  `json:"n"`
		}
		if err := json.Unmarshal(benchDoc, &v); err != nil {
			b.Fatal(err)
		}
		sum += v.N
	}
}

func TestElementsAndMembers(t *testing.T) {
	doc := []byte(` { "a" : [ 1, "x\n" ,[] , {"b":2}], "a":null , "e":{} } `)
	var got []string
	Members(doc, func(name, v Field) bool {
		got = append(got, fmt.Sprintf("%s=%v", name.Raw, v.Kind))
		switch v.Kind {
		case Array:
			Elements(v.Raw, func(f Field) bool {
				got = append(got, fmt.Sprintf("[%s %v]", f.Raw, f.Escaped))
				return f.Kind != Array
			})
		case Object:
			Members(v.Raw, func(Field, Field) bool { t.Error("a member of {}"); return true })
		}
		return true
	})
	want := `a=an array [1 false] [x\n true] [[] false] a=null e=an object`
	if g := strings.Join(got, " "); g != want {
		t.Errorf("got  %s\nwant %s", g, want)
	}
}

// Whatever byte stands anywhere in a document of the expected shape, and wherever that is cut, the outcome is that of a new scanner.
func TestShapeNeverDecides(t *testing.T) {
	shapeNeverDecides(t)
	if useVectors {
		useVectors = false
		defer func() { useVectors = true }()
		shapeNeverDecides(t)
	}
}

func shapeNeverDecides(t *testing.T) {
	fields := []string{"user", "n", "a_rather_long_name_of_a_field"}
	for _, usual := range []string{
		`{"user":"u00012","page":"/shop/item/p077","m":1764600000001,"n":3}`,
		`{"n": 0, "a_rather_long_name_of_a_field": 12345678, "x": -1.5, "user": ""} `,
		`{"n":10}`,
		`{"n":1234567890123456789012345678901234,"user":"more text than one vector holds, and then more than two hold....."}`,
	} {
		warm := New(fields)
		compare := func(doc []byte) {
			got, want := make([]Field, len(fields)), make([]Field, len(fields))
			if err := warm.Scan([]byte(usual), got); err != nil {
				t.Fatal(err)
			}
			err, wantErr := warm.Scan(doc, got), New(fields).Scan(doc, want)
			if fmt.Sprint(err) != fmt.Sprint(wantErr) || err == nil && (!reflect.DeepEqual(got, want) || !valid(doc)) {
				t.Fatalf("%q: %v, %v; want %v, %v", doc, got, err, want, wantErr)
			}
		}
		for i := range len(usual) {
			doc := []byte(usual)
			compare(doc[:i])
			for c := range 256 {
				doc[i] = byte(c)
				compare(doc)
			}
		}
	}
}

// The bytes after a document would complete it, so a read beyond its end changes the result.
func TestVectorsMatchAsWordsDo(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		members := rapid.SliceOfN(rapid.StringMatching(`"[ab]{1,26}":("[ -~]{0,70}"|[0-9]{1,20})`), 1, 8).Draw(t, "members")
		whole := []byte("{" + strings.Join(members, ",") + "}")
		s := New([]string{"a", "b", "ab"})
		_, _ = s.Locate(whole) // only to learn the shape
		for size := vectorSize; size <= len(whole) && useVectors; size++ {
			got, want := make([]Span, 3), make([]Span, 3)
			i, n := matchVectors(whole[:size], s.shape, got, 0, 0)
			wantI, wantN := matchWords(whole[:size], s.shape, want, 0, 0)
			if n < len(s.shape) && s.shape[n].size > vectorSize {
				continue
			}
			if i != wantI || n != wantN || !reflect.DeepEqual(got, want) {
				t.Fatalf("%q: %d, %d, %v; want %d, %d, %v", whole[:size], i, n, got, wantI, wantN, want)
			}
		}
	})
}

func TestSmallInt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		before, digits := rapid.String().Draw(t, "before"), rapid.StringMatching(`-?[0-9]{1,18}`).Draw(t, "digits")
		span := Span{Start: len(before), End: len(before) + len(digits), Kind: Number}
		got, ok := span.SmallInt([]byte(before + digits))
		want, _ := strconv.ParseInt(digits, 10, 64)
		if ok != (digits[0] != '-' && len(digits) <= 16 && span.End >= 8) || ok && got != want {
			t.Fatalf("%s: %d, %v", digits, got, ok)
		}
	})
}
