package yaml

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/tridentd/tridentd/internal/lang/diag"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
)

const savedPipeline = `# Orders by city
pipeline: p
sources:
  in:
    # the export
    file: {paths: ["in/*"]}
    decode: json
streams:
  out:
    from: in
    steps:
      - filter: 'city != "Zürich" && name != "no
          one"'
      - aggregate: {n: count()}
`

func parseText(src string) (*pipeline.Pipeline, error) {
	return Parse("p.yaml", []byte(src), pipeline.Options{Env: func(string) (string, bool) { return "", false }})
}

func TestEncodingAndLineEndsChangeNeitherPlanNorPositions(t *testing.T) {
	utf16 := func(e unicode.Endianness) func(string) string {
		return func(s string) string {
			out, _ := unicode.UTF16(e, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(s, "\n", "\r\n"))
			return out
		}
	}
	clean, err := parseText(savedPipeline)
	if err != nil {
		t.Fatal(err)
	}
	for name, save := range map[string]func(string) string{
		"bom":      func(s string) string { return "\ufeff" + s },
		"crlf":     func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") },
		"cr":       func(s string) string { return strings.ReplaceAll(s, "\n", "\r") },
		"utf-16le": utf16(unicode.LittleEndian),
		"utf-16be": utf16(unicode.BigEndian),
	} {
		if p, err := parseText(save(savedPipeline)); err != nil || planText(t, p) != planText(t, clean) {
			t.Errorf("%s: another plan, or %v", name, err)
		}
		_, err := parseText(save(strings.Replace(savedPipeline, "count()", "cuont()", 1)))
		if p, _ := errors.AsType[diag.Problem](err); p.Line != 14 || p.Column != 24 {
			t.Errorf("%s: expected a problem at 14:24, got %v", name, err)
		}
	}
}

func TestLookalikeCharactersAreNamed(t *testing.T) {
	for _, c := range [][3]string{
		{"pipeline: p", "pipeline:\u00a0p", "2:10: YAML reads a non-breaking or invisible space (U+00A0)"},
		{"    from", "\u00a0 \u00a0 from", "10:1: YAML reads a non-breaking"},
		{"- aggregate", "– aggregate", "typographic dash"},
		{"decode: json", "decode: “json”", "typographic quote"},
	} {
		if _, err := parseText(strings.Replace(savedPipeline, c[0], c[1], 1)); !strings.Contains(fmt.Sprint(err), c[2]) {
			t.Errorf("%q: expected %q in %v", c[1], c[2], err)
		}
	}
}

func TestProblemsShowNoSecrets(t *testing.T) {
	const kafka, sink = "connections:\n  kafka:\n    brokers: [b:1]\n    sasl:", "sinks:\n  s:\n    from: out\n    "
	for _, wrong := range []string{
		kafka + " {mechanism: PLAN, user: app, password: s3cr3t}",
		kafka + ` {mechanism: PLAN, "password": "a, b: s3cr3t", user: app}`,
		kafka + " {mechanism: PLAIN, user: app, password: ab,s3cr3t}",
		kafka + "\n      pasword: two s3cr3t",
		kafka + "\n      password: *s3cr3t",
		kafka + "\n      password: !s3cr3t x",
		kafka + "\n      password: \"s3cr3t",
		kafka + "\n      password: ${s3cr3t!}",
		kafka + "\n      password:\n        [s3cr3t]",
		kafka + ` {mechanism: PLAN, password: "${PW:-s3cr3t}"}`,
		sink + `http: {url: "https://h/hook/s3cr3t?key=s3cr3t", methd: PUT}`,
		sink + `http: {url: "https://h", headers: {Authorization: Bearer s3cr3t, X-Api-Key: s3cr3t}, methd: PUT}`,
		kafka + "\n      sasl.jaas.config: a.PlainLoginModule required username=\"u\" password=\"a s3cr3t\";",
		kafka + `
      sasl.jaas.config: "a.PlainLoginModule required password=\"a s3cr3t\";"`,
		kafka + "\n      password s3cr3t",
		kafka + "\n      password s3cr3t\n      user: app",
		kafka + "\n      user: app\n      password s3cr3t\n      mechanism: PLAIN",
		kafka + " {mechanism: PLAIN, password s3cr3t, user: app}",
		sink + `postgres: {url: "host=db sslpassword=s3cr3t", tabel: t}`,
		sink + `postgres: {url: "host=db password=ab&s3cr3t", tabel: t}`,
		sink + "http:\n      url: https://h\n      headers:\n        - Authorization Token s3cr3t",
		sink + "http:\n      url: https://h\n      headers:\n      - X-Hook s3cr3t",
		sink + "http:\n      url: https://h\n      headers:\n        X-Hook: [s3cr3t]",
		sink + "http:\n      url: https://h\n      headers: {X-Hook: s3cr3t, a: [1]}",
		sink + `http: {url: "https://h", headers: {a: "}", b: [1], X-Hook: s3cr3t}, methd: PUT}`,
		sink + `http: {url: "https://h", headers: [X-Hook s3cr3t]}`,
		sink + `postgres: {url: "host=db password=s3cr3t", tabel: t}`,
		sink + `postgres: {url: "postgres://app:a@b/s3cr3t@db/x", table: t}`,
		sink + `file: {dir: "s4://key:s3cr3t/x@bucket/p?sig=s3cr3t"}`,
	} {
		if _, err := parseText(savedPipeline + wrong + "\n"); err == nil || strings.Contains(err.Error(), "s3cr3t") {
			t.Errorf("%s\ngives %v", wrong, err)
		}
	}
	_, err := parseText(savedPipeline + kafka + "\n      password: ${KAFKA_PASSWORD}\n")
	if !strings.Contains(fmt.Sprint(err), "variable KAFKA_PASSWORD is not set") {
		t.Errorf("the variable is not named: %v", err)
	}
}

func planText(t fataler, p *pipeline.Pipeline) string {
	pl, err := p.Compile()
	if err != nil {
		t.Fatalf("%v", err)
	}
	return pl.Text
}
