//go:build realsql

package collation

import (
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// generate returns distinct texts that have one of the alternatives of each part, which | separates.
func generate(parts ...string) []string {
	const n = 10_000
	random := rand.New(rand.NewPCG(1, 2))
	var alternatives [][]string
	for _, part := range parts {
		alternatives = append(alternatives, strings.Split(part, "|"))
	}
	var all []string
	for seen := map[string]bool{}; len(all) < n; {
		var b strings.Builder
		for _, choices := range alternatives {
			b.WriteString(choices[random.IntN(len(choices))])
		}
		if text := b.String(); !seen[text] {
			seen[text] = true
			all = append(all, text)
		}
	}
	return all
}

// corpus is a kind of text, with the most neighbours in each library's order that we may have the other way around.
type corpus struct {
	name      string
	texts     []string
	icu, libc int
}

func corpora() []corpus {
	const (
		given = "Ann|ann|ANN|Anna|Anne-Marie|Anne Marie|Zoe|Zoë|José|Jose|Émile|Søren|Łukasz|Åsa|İpek|Işıl|Đức|J.|J. R.|" +
			"François|Jürgen|Þór|Иван|Алёна|Νίκος|محمد|דוד|明|さくら"
		particle = " | de | De | de la | van | van der | O'| O’| d'| Mc| Mac| al-| St. |, "
		family   = "Brien|Müller|Mueller|Muller|Strauß|Strauss|Núñez|Nunez|Nguyễn|Dvořák|Smith|smith|Smith-Jones|Lee|Leeds|" +
			"Sætre|Öztürk|Côté|Cote|Петров|王"
		digit  = "1|2|3|5|9"
		street = "Main|MAIN|Maine|N. Main|N Main|Oak|Oak Hill|Oakhill|5th|St. John's|St Johns|Rue de l'Église|Große|Peña"
		mark   = "|| |!|\"|#|$|%|&|'|(|)|*|+|,|-|.|/|:|;|<|=|>|?|@|[|\\|]|^|_|`|{|}|~|–|—|’|“|…|€|£|§|°|©"
		word   = "|a|A|ab|b|é|co|op"
		code   = "|1|2|0|a|A|b|-|.| "
		emoji  = "|a|Z|1| |☕|❤|😀|🎉|🚀|🙂|🤔|🥰|🦊|₽|₿"
	)
	return []corpus{
		{name: "probe", texts: Probe()},
		{name: "names", texts: generate(given, particle, family, "| Jr.|, Jr.| III")},
		{name: "addresses", texts: generate(digit, "|0|"+digit, "|||A|b|-1|/2| ½", " |, ", street, " St| St.| Street| Ave", "|, Apt 4| #4| Apt. 4B")},
		{name: "emails", texts: generate("ann|Ann|anna|a|jo|joe", "|.|_|-|+", "lee|Lee|e|smith|n", "|"+digit, "|"+digit, "@", "|a.|a-", "example.com")},
		{name: "punctuation", texts: generate(mark, word, mark, word, mark)},
		{name: "codes", texts: generate(slices.Repeat([]string{code}, 6)...)},
		{name: "Hangul", texts: generate(slices.Repeat([]string{"|김|이|박|민|준|서| |A|1"}, 5)...), libc: 1000},
		{name: "emoji", texts: generate(slices.Repeat([]string{emoji}, 4)...), icu: 3000, libc: 2000},
	}
}

// checkAgreement compares a collation with the server's. With -v, it prints the results that the reference quotes.
func checkAgreement(t *testing.T, url, name string, allowed func(corpus) int) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context()) //nolint:errcheck // it has only read
	collator := New(name)
	for _, c := range corpora() {
		var sorted []string
		const query = "SELECT array_agg(s ORDER BY s) FROM unnest($1::text[]) s"
		if err := conn.QueryRow(t.Context(), query, c.texts).Scan(&sorted); err != nil {
			t.Fatal(err)
		}
		var differing [][]string
		for i := range len(sorted) - 1 {
			if pair := sorted[i : i+2]; collator.Misordered(pair) > 0 {
				differing = append(differing, pair)
			}
		}
		t.Logf("%s: %d of %d neighbours differ (%d under C) %q",
			c.name, len(differing), len(sorted), New(C).Misordered(sorted), differing[:min(len(differing), 6)])
		if len(differing) > allowed(c) {
			t.Errorf("%s: at most %d may differ", c.name, allowed(c))
		}
	}
}

func TestAgreementWithICU(t *testing.T) {
	url := testenv.Postgres(t).Database(t, testenv.CollationC, "LOCALE_PROVIDER icu ICU_LOCALE 'en-US'")
	checkAgreement(t, url, "en-US-x-icu", func(c corpus) int { return c.icu })
}

func TestAgreementWithTheCLibrary(t *testing.T) {
	if !testenv.Full() {
		t.Skip("it compiles a locale and starts a server, so only the full suite has it")
	}
	locales := t.TempDir()
	compile := exec.CommandContext(t.Context(), "localedef", "-i", "en_US", "-f", "UTF-8", filepath.Join(locales, "en_US.utf8"))
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("localedef needs the package locales: %v: %s", err, out)
	}
	t.Setenv("LOCPATH", locales)
	url := testenv.OwnPostgres(t).Database(t, "TEMPLATE template0 LOCALE 'en_US.utf8'")
	checkAgreement(t, url, "en_US.utf8", func(c corpus) int { return c.libc })
}
