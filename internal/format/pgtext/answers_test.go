package pgtext_test

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/format/pgtext"
	"github.com/tridentd/tridentd/internal/test/answers"
)

// respellers read a text of each type, and write the value.
var respellers = map[string]func(string) (string, error){
	"bool": func(s string) (string, error) {
		b, err := pgtext.ParseBool(s)
		return strconv.FormatBool(b), err
	},
	"int2": integer(16), "int4": integer(32), "int8": integer(64), "float4": float(32), "float8": float(64),
	"numeric": func(s string) (string, error) {
		n, err := pgtext.ParseNumeric(s)
		return n.String(), err
	},
	"uuid": pgtext.ParseUUID,
	"bytea": func(s string) (string, error) {
		b, err := pgtext.ParseBytea(s)
		return string(pgtext.AppendBytea(nil, b)), err
	},
	"date": func(s string) (string, error) {
		t, err := pgtext.ParseTimestamp(s)
		return string(pgtext.AppendDate(nil, t.Date)), err
	},
	"timestamp": func(s string) (string, error) {
		t, err := pgtext.ParseTimestamp(s)
		return string(pgtext.AppendTimestamp(nil, t.Wall, ' ')), err
	},
	"timestamptz": func(s string) (string, error) {
		t, err := pgtext.ParseTimestamp(s)
		return string(pgtext.AppendTimestamp(nil, t.Instant(), ' ')) + "+00", err
	},
	"interval": func(s string) (string, error) {
		v, err := pgtext.ParseInterval(s, "second")
		return string(v.Append(nil)), err
	},
	"jsonb": func(s string) (string, error) {
		j, err := pgtext.ParseJSON(s)
		return string(j), err
	},
	"_text": func(s string) (string, error) {
		elements, err := pgtext.ParseArray(s)
		texts := make([]string, len(elements))
		for i, e := range elements {
			texts[i] = "NULL"
			if e != nil {
				texts[i] = string(pgtext.AppendArrayElement(nil, *e))
			}
		}
		return "{" + strings.Join(texts, ",") + "}", err
	},
}

func integer(bits int) func(string) (string, error) {
	return func(s string) (string, error) {
		n, err := pgtext.ParseInt(s, bits)
		return strconv.FormatInt(n, 10), err
	}
}

func float(bits int) func(string) (string, error) {
	return func(s string) (string, error) {
		f, err := pgtext.ParseFloat(s, bits)
		return string(pgtext.AppendFloat(nil, f, bits)), err
	}
}

var literal = regexp.MustCompile(`^'([^']*)'::(\w+)$`)

// Each question is a literal. It must be read as PostgreSQL reads it, and its value written as PostgreSQL writes it.
func TestLiteralsAgainstRecordedAnswers(t *testing.T) {
	answers.Check(t, "testdata/*.answers", func(question string) (answers.Result, error) {
		m := literal.FindStringSubmatch(question)
		if m == nil || respellers[m[2]] == nil {
			t.Fatalf("%s is not a literal of a known type", question)
		}
		respell := respellers[m[2]]
		text, err := respell(m[1])
		if err != nil {
			return answers.Result{}, err
		}
		if again, err := respell(text); again != text || err != nil {
			t.Errorf("%s is written as %s, which is read as %s (%v)", question, text, again, err)
		}
		return answers.Value(m[2], &text), nil
	})
}

// PostgreSQL reads all of these. We lack the value, or would have to guess what is meant.
func TestRefusedLiterals(t *testing.T) {
	for _, c := range []struct{ typeName, text, want string }{
		{"numeric", "-Infinity", "cannot be infinite"},
		{"date", "10001-01-01", "years 1 to 9999"},
		{"date", "0001-01-01 BC", "years 1 to 9999"},
		{"date", "01/02/2024", "of the form"},
		{"timestamptz", "2024-01-01 10:00 EST", "of the form"},
		{"_text", "{{a},{b}}", "one dimension"},
		{"_text", "[0:1]={a,b}", "starts at index 1"},
	} {
		if _, err := respellers[c.typeName](c.text); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s as %s: got %v, want %q", c.text, c.typeName, err, c.want)
		}
	}
}

func TestPartsOfADocument(t *testing.T) {
	doc, err := pgtext.ParseJSON(`{"list":[1.50,"x,]",{"a":[]},null],"s":"a\"}\u00e9","":true}`)
	if err != nil {
		t.Fatal(err)
	}
	var parts []string
	var members []pgtext.Member
	for name, v := range doc.Members() {
		parts = append(parts, fmt.Sprintf("%s=%s %d", name, v.Kind(), len(v.Elements())))
		members = append(members, pgtext.Member{Name: name, Value: v})
	}
	list, _ := doc.Member("list")
	for _, e := range list.Elements() {
		parts = append(parts, e.Kind()+" "+e.Text())
	}
	const want = `=boolean 0; s=string 0; list=array 4; number 1.50; string x,]; object {"a": []}; null null`
	if got := strings.Join(parts, "; "); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if s, _ := doc.Member("s"); s.Text() != `a"}é` || pgtext.JSONString(s.Text()) != s {
		t.Errorf("the string is %s, with the text %s", s, s.Text())
	}
	if nested, found := doc.Member("a"); found {
		t.Errorf("the member of a nested object is found: %s", nested)
	}
	if pgtext.JSONObject(members) != doc || pgtext.JSONArray(list.Elements()) != list {
		t.Error("the parts do not make the document again")
	}
}
