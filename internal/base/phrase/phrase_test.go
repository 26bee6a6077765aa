package phrase

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

type labels map[string]string

func (l labels) Label(name string) string { return cmp.Or(l[name], name) }

var (
	inSQL  = Speller{Language: SQL, Labels: labels{"groups.1": "the GROUP BY in view v", "a b": "table a b"}}
	inGo   = Speller{Language: Go}
	rotate = Set(Option("rotate", "true").InGo("file.Source.Rotate(true)"))
)

func TestEachLanguageSpellsAPhrase(t *testing.T) {
	for _, c := range []struct {
		phrase          Phrase
		yaml, sql, inGo string // inGo is empty if it is the same as yaml
	}{
		{State("groups.1"), "state groups.1", "the GROUP BY in view v", ""},
		{Name("a b"), "a b", "table a b", ""},
		{State("_rejected"), "state _rejected", "state _rejected", ""},
		{Names{"a b", "c", "c"}, "a b, c", "table a b, c", ""},
		{Source("s"), "source s", "table s", ""},
		{rotate, "set rotate: true", "set rotate = 'true'", "use file.Source.Rotate(true)"},
		{Set(Global("policy", "a", "b")), "set policy: a or b", "SET policy = 'a' or 'b'", ""},
		{Set(Global("ledger.retention")), "set ledger.retention", "set ledger.retention", ""},
		{Global("zk.servers", "a", "${B}").List(), `zk: {servers: [a, "${B}"]}`, "SET zk.servers = 'a', '${B}'", ""},
		{Option("url", "${URL}"), "url: ${URL}", "url = '${URL}'", ""},
		{Option("n", "it's", "", `\N`).List(), `n: [it's, "", "\\N"]`, `n = 'it''s', n = '', n = '\N'`, ""},
		{Option("types.at.zone", "UTC"), "types: {at: {zone: UTC}}", `"types.at.zone" = 'UTC'`, ""},
		{Option("decimal", ",").Where("under file"), `decimal: "," under file`, "decimal = ','", ""},
		{Decode("avro"), "decode: avro", "format = 'avro'", ""},
		{Of("fix %d%% of the %s", 5, Step), "fix 5% of the step", "fix 5% of the query", "fix 5% of the function"},
	} {
		got := [...]string{c.phrase.String(), c.phrase.Spell(Speller{}), c.phrase.Spell(inSQL), c.phrase.Spell(inGo)}
		if want := [...]string{c.yaml, c.yaml, c.sql, cmp.Or(c.inGo, c.yaml)}; got != want {
			t.Errorf("got  %q\nwant %q", got, want)
		}
	}
}

func TestDataThatLooksLikeAPhraseStaysAsItIs(t *testing.T) {
	key := []byte("state groups.1, set rotate: true")
	err := Errorf("key %s in %s", key, State("groups.1"))
	clear(key)
	const want = "key state groups.1, set rotate: true in the GROUP BY in view v"
	if got := inSQL.Error(err).Error(); got != want {
		t.Errorf("got %q", got)
	}
	err = fmt.Errorf("value %s: %w", "state a b", Errorf("%s", State("a b")))
	if got := inSQL.Error(err).Error(); got != "value state a b: table a b" {
		t.Errorf("got %q", got)
	}
}

func TestPhrasesSurviveWhatCallersDoWithErrors(t *testing.T) {
	e := NewError(batch.Permanent, batch.CodeFileChanged, "read", Errorf("%s: %w", State("a b"), io.EOF), rotate)
	const cause, remedy = "table a b: EOF", "set rotate = 'true'"
	const text = "read: " + cause + " (" + remedy + ")"
	for _, c := range []struct {
		err          error
		text, remedy string
	}{
		{e, text, remedy},
		{fmt.Errorf("before: %w, after", e), "before: " + text + ", after", remedy},
		{errors.Join(e, io.ErrNoProgress, e), text + "\n" + io.ErrNoProgress.Error() + "\n" + text, remedy},
		{Errorf("%s: %w", Source("s"), e), "table s: " + text, remedy},
		{batch.NewError(e.Kind, e.Code, "", e.Err, e.Remedy+"; wait"), cause + " (" + remedy + "; wait)", remedy + "; wait"},
		{batch.NewError(e.Kind, e.Code, "", e.Err, "wait"), cause + " (wait)", "wait"},
		{Advise(e, Decode("csv")), "read: " + cause + " (format = 'csv')", "format = 'csv'"},
	} {
		got := inSQL.Error(c.err)
		if got.Error() != c.text || inGo.Error(got).Error() != c.text {
			t.Errorf("got %q, and then %q, want %q", got, inGo.Error(got), c.text)
		}
		if coded, _ := errors.AsType[*batch.Error](got); coded.Remedy != c.remedy || coded.Err.Error() != cause {
			t.Errorf("%s: the fields are %q and %q", c.text, coded.Err, coded.Remedy)
		}
		if !errors.Is(got, io.EOF) || !errors.Is(got, c.err) {
			t.Errorf("%s has lost a cause", c.text)
		}
	}
	if got := e.Error(); got != "read: state a b: EOF (set rotate: true)" {
		t.Errorf("the original is now %q", got)
	}
}

func TestRemedyOfARecord(t *testing.T) {
	err := fmt.Errorf("field a: %w", WithRemedy(io.EOF, rotate))
	got := [...]string{err.Error(), batch.RemedyOf(err), inGo.RemedyOf(err), inGo.RemedyOf(nil)}
	if want := [...]string{"field a: EOF", "set rotate: true", "use file.Source.Rotate(true)", ""}; got != want {
		t.Errorf("got %q", got)
	}
	if inSQL.Error(err) != err {
		t.Error("an error whose text has no phrase was replaced")
	}
}

func TestTheSettingOfAnErrorDoesNotComeFromItsText(t *testing.T) {
	err := fmt.Errorf("a.b: %w", SettingErrorf("tls.ca_file", "%q: %w", "x", io.EOF))
	if got := SettingOf(err); !slices.Equal(got, []string{"tls", "ca_file"}) || !errors.Is(err, io.EOF) {
		t.Errorf("the setting of %v is %q", err, got)
	}
	if got := SettingOf(errors.New("tls.ca_file: EOF")); got != nil {
		t.Errorf("a plain error has the setting %q", got)
	}
}
