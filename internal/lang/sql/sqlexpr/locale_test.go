//go:build realsql

package sqlexpr_test

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"unicode"

	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

func TestEveryZoneOfPostgreSQLInLowerCase(t *testing.T) {
	j := newJudge(t, generator{rand.New(rand.NewPCG(1, 1))}, sqlfunc.Locale{})
	var names []string
	const query = `SELECT array_agg(name) FROM pg_timezone_names WHERE name ~ '^[A-Z].*/'`
	if err := j.conn.QueryRow(t.Context(), query).Scan(&names); err != nil || len(names) < 400 {
		t.Fatalf("%d zones: %v", len(names), err)
	}
	for _, name := range names {
		locale, err := sqlfunc.Locale{}.WithZone(strings.ToLower(name))
		isUTC := locale.Zone == "" && strings.HasPrefix(name, "Etc/")
		if err != nil || locale.Zone != name && !isUTC {
			t.Errorf("%s in lower case is %q: %v", name, locale.Zone, err)
		}
	}
}

// Messages quote expressions, which must stay recognizable when a time zone replaces their functions.
func TestTextOfExpressionsInAZone(t *testing.T) {
	oslo := &sqlexpr.Binder{Locale: sqlfunc.Locale{Zone: "Europe/Oslo"}}
	for _, text := range []string{"now() + j * interval '1 day'", "date_trunc('day', now())", "age(now(), now())"} {
		if got, want := bindWith(oslo, text).X.Text, bindWith(new(sqlexpr.Binder), text).X.Text; got != want {
			t.Errorf("%s is quoted as %q, and in UTC as %q", text, got, want)
		}
	}
}

// The scripts of these ranges are the same in all recent versions of Unicode.
func TestCasesAndClassesOfCharacters(t *testing.T) {
	j := newJudge(t, generator{rand.New(rand.NewPCG(1, 1))}, sqlfunc.Locale{Unicode: true})
	var all []rune
	for _, span := range [][2]rune{{1, 0x2ff}, {0x370, 0x6ff}, {0x900, 0x97f}, {0x1e00, 0x209c}, {0x2100, 0x218b}, {0x3000, 0x30ff}} {
		for r := span[0]; r <= span[1]; r++ {
			if !unicode.Is(unicode.Cn, r) {
				all = append(all, r)
			}
		}
	}
	text := quote(string(all))
	for _, name := range words("lower|upper|initcap") {
		j.check(t, name+"("+text+")", agree)
	}
	for _, class := range words(`\w|\W|\s|[\S]|\d|[[:alpha:]]|[^[:alnum:]]|[[:lower:]]|[[:upper:]]|[[:blank:]]|(?i)[À-Ö]|(?i)[^а-я]|(?i)É`) {
		j.check(t, "regexp_replace("+text+", "+quote(class)+", '', 'g')", agree)
	}
	for _, class := range words(`[[:punct:]]|[[:graph:]]|[[:print:]]|.\y|\Y.`) {
		j.check(t, "regexp_replace("+text+", "+quote(class)+", '', 'g')", agree)
	}
}

func TestWordBoundariesBeyondASCII(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(1, 1))}
	j := newJudge(t, g, sqlfunc.Locale{Unicode: true})
	// The texts also have the characters that serve as marks.
	const text = `left(translate(md5(id::text), '0123456789abcdef', E'aazéé語  —<>\n_1éa'), id % 9)`
	forms := []string{
		"T ~ 'P'", "T ~* 'P'", "regexp_match(T, 'P')", "regexp_replace(T, 'P', '#')", "regexp_replace(T, 'P', '#', 'g')",
		"regexp_split_to_array(T, 'P')",
	}
	accepted := 0
	for range 400 {
		var pattern string
		for range 1 + g.IntN(4) {
			pattern += g.oneOf(`\y¦\y¦\y¦\Y¦\Y¦^¦$¦a¦é¦az¦.¦.¦\W¦(.)¦(é+)¦[^é]*¦.*?¦(?:é|\y<)¦\n`)
		}
		form := forms[g.IntN(len(forms))]
		if call := strings.NewReplacer("T", text, "P", pattern).Replace(form); len(j.bind(call).errs) == 0 {
			j.check(t, call, agree)
			accepted++
		}
	}
	if accepted < 200 {
		t.Errorf("only %d patterns were accepted", accepted)
	}
}

func formatRounds() int {
	if testenv.Full() {
		return 3000
	}
	return 150
}

func TestFormatsOfNumbers(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(1, 1))}
	j := newJudge(t, g, sqlfunc.Locale{})
	const digits = "«9¦0¦99¦990¦099¦909¦9,999¦9G999G990¦999999999999999999»«¦¦.9¦.0¦D99¦.00¦.09¦.90¦.999999999»"
	forms := []string{"«¦$¦L¦\"n \"»«¦¦S¦MI¦SG¦s»" + digits, digits + "«S¦MI¦SG¦PR¦mi»"}
	for range formatRounds() {
		format := g.fill("«¦FM¦fm»"+forms[g.IntN(2)]+"«¦¦%¦ \"kg\"»", "", 0)
		j.check(t, "to_char("+g.oneOf("s¦i¦l¦m¦m¦m2¦n¦r¦f¦m::float8")+", "+quote(format)+")", agree)
	}
}

func TestReadingTimesByAFormat(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(1, 1))}
	j := newJudge(t, g, sqlfunc.Locale{Zone: "America/New_York"})
	const (
		dates = `YYYY-MM-DD¦YYYYMMDD¦DD/MM/YY¦FMDD FMMonth YYYY¦Dy, DD MON YYYY¦YYYY DDD¦IYYY-"W"IW-ID¦MM.YYY¦Day Month DD YYYY¦YYMMDD`
		times = `¦¦ HH24:MI¦"T"HH24:MI:SS.MS¦ HH12:MI:SS am¦ HH24MISS¦ HH:MI¦ HH24:MI:SS.US`
	)
	punctuation := regexp.MustCompile(`[-/:. ]`)
	for range formatRounds() {
		format := g.oneOf(dates) + g.oneOf(times)
		written := format
		if g.IntN(3) == 0 { // another separator, or none
			written = punctuation.ReplaceAllStringFunc(format, func(s string) string { return g.oneOf(s + "¦" + s + "¦/¦ ¦  ¦") })
		}
		if len(j.bind("to_char(ts, "+quote(written)+")").errs) > 0 { // two keywords have become another one
			written = format
		}
		text := "to_char(ts + j * interval '17 hours', " + quote(written) + ")"
		if g.IntN(4) == 0 {
			text, format = text+" || "+g.oneOf("' +05:30'¦' -03'¦'-03:15'¦' 02:00'¦' +16'"), format+" TZH:TZM"
		}
		j.check(t, g.oneOf("to_date¦to_timestamp¦to_timestamp")+"("+text+", "+quote(format)+")", agree)
	}
}
