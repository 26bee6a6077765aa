package schema

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/schema/schematest"
	"github.com/tridentd/tridentd/doctor"
	"github.com/tridentd/tridentd/internal/format/schemaid"
)

func TestTheNextURLIsTriedWhileOneIsUnavailable(t *testing.T) {
	for status, failsOver := range map[int]bool{408: true, 429: true, 500: true, 503: true, 401: false} {
		down, up := schematest.New(t), schematest.New(t)
		down.Fail(status)
		id := up.Add("s", "AVRO", avroText)
		for name, use := range map[string]func(*Registry) bool{
			"a lookup": func(r *Registry) bool { _, err := r.avroNumbered(t.Context(), id); return err == nil },
			"a sink": func(r *Registry) bool {
				_, err := r.AvroSubject("s", avroText, true).Head(t.Context())
				return err == nil
			},
			"doctor": func(r *Registry) bool { return r.Check(t.Context(), doctor.Env{})[0].Level == doctor.OK },
		} {
			r, err := New(Config{URLs: []string{down.URL, up.URL}})
			if err != nil {
				t.Fatal(err)
			}
			if succeeded := use(r); succeeded != failsOver || failsOver && r.current != 1 {
				t.Errorf("%s after status %d: succeeded: %t, continues with URL %d", name, status, succeeded, r.current)
			}
		}
	}
}

func TestAPasswordFileIsReadForEachRequest(t *testing.T) {
	server := schematest.New(t)
	path := filepath.Join(t.TempDir(), "password")
	r, err := New(Config{URLs: []string{server.URL}, User: "u", PasswordFile: path})
	if err != nil {
		t.Fatal(err)
	}
	for _, password := range []string{"old", "new"} {
		server.Protect("u", password)
		if err := os.WriteFile(path, []byte(password+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := r.avroNumbered(t.Context(), server.Add("s", "AVRO", avroText)); err != nil {
			t.Errorf("with the password %s: %v", password, err)
		}
	}
}

// scripted returns a registry with the given answers by request URI. An answer is a status and a body.
func scripted(t *testing.T, answers map[string]string) *Registry {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		answer, ok := answers[req.RequestURI]
		if !ok {
			answer = `404 {"error_code":40401}`
		}
		var status int
		if _, err := fmt.Sscan(answer, &status); err != nil {
			t.Error(err)
		}
		w.WriteHeader(status)
		fmt.Fprint(w, answer[3:])
	}))
	t.Cleanup(server.Close)
	return newRegistry(t, server.URL)
}

func TestASchemaIsFoundInTheContextOfItsSubject(t *testing.T) {
	record := func(field string) string {
		text := `{"type":"record","name":"R","fields":[{"name":"` + field + `","type":"int"}]}`
		return fmt.Sprintf(`200 {"schema":%q}`, text)
	}
	r := scripted(t, map[string]string{
		"/schemas/ids/1":                      record("default"),
		"/schemas/ids/1?subject=a-value":      record("value"),
		"/schemas/ids/1?subject=a-key":        record("key"),
		"/schemas/ids/1?subject=denied-value": `403 {"error_code":40301}`,
		"/schemas/ids/1?subject=b-value": `200 {"subject":":.eu:b-value","schema":"[\"null\",\"R\"]",
			"references":[{"name":"R","subject":"part","version":1}]}`,
		"/subjects/part/versions/1?deleted=true":      record("default"),
		"/subjects/:.eu:part/versions/1?deleted=true": record("referenced"),
	})
	for _, c := range []struct {
		topic string
		ofKey bool
		want  string
	}{
		{"", false, "default"},
		{"a", false, "value"},
		{"a", true, "key"},
		{"b", false, "referenced"},
		{"other", false, "default"},
		{"denied", false, "default"},
	} {
		request := schemaid.Request{Lookups: &schemaid.Lookups{Topic: c.topic}, OfKey: c.ofKey}
		if s, err := r.avroNumbered(request.NewContext(t.Context()), 1); err != nil || !s.Has(c.want) {
			t.Errorf("%+v: %v, %v", c, s, err)
		}
	}
}

func TestCheckAsksWhetherASchemaWouldBeAccepted(t *testing.T) {
	const (
		all    = "/compatibility/subjects/s/versions?verbose=true"
		latest = "/compatibility/subjects/s/versions/latest?verbose=true"
		yes    = `200 {"is_compatible":true}`
		no     = `200 {"is_compatible":false,"messages":["units has no default"]}`
	)
	for _, c := range []struct {
		answers map[string]string
		level   doctor.Level
		code    batch.Code
		text    string
	}{
		{nil, doctor.OK, "", "the first run registers it"},
		{map[string]string{all: yes}, doctor.OK, "", "the first run registers it"},
		{map[string]string{all: no, latest: yes}, doctor.Error, batch.CodeConfiguration, "units has no default"},
		{map[string]string{latest: no}, doctor.Error, batch.CodeConfiguration, "is incompatible"},
		{map[string]string{all: "403 {}"}, doctor.Warn, batch.CodeUnauthorized, "cannot be checked"},
		{map[string]string{all: "503 down"}, doctor.Error, batch.CodeUnavailable, "down"},
		{
			map[string]string{all: yes, "/mode/s?defaultToGlobal=true": `200 {"mode":"READONLY"}`},
			doctor.Error, batch.CodeConfiguration, "READONLY",
		},
	} {
		f := scripted(t, c.answers).AvroSubject("s", avroText, true).Check(t.Context(), doctor.Env{})[0]
		if f.Level != c.level || f.Code != c.code || !strings.Contains(f.Text, c.text) {
			t.Errorf("%v: %+v", c.answers, f)
		}
	}
}
