package file

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// A new file is overtaken if its name says that it belongs before a file that has been read. Applying it would replace
// newer rows with older ones. Only dates and counters say that: the random names of a spool have no order.

// refuseOvertaken fails if one of the new files is overtaken, and the order of the records matters. The caller holds
// e.mu, unless no other goroutine runs yet.
func (e *Emitter) refuseOvertaken(starts []batch.Position) error {
	if !e.inOrder || e.source.onArrival || len(starts) == 0 {
		return nil
	}
	last := e.lastOfEachSeries()
	for _, p := range starts {
		name := parseName(p.Topic)
		read, ok := last[name.series]
		if !ok || !name.isBefore(read) {
			continue
		}
		cause := fmt.Errorf("this new file belongs before %q, which has been read, so its rows could replace newer ones", read.text)
		advice := phrase.Of("if files count in the order in which they arrive, %s; otherwise move the file away, or compute "+
			"the results again in the order of the names: %s", phrase.Set(arrivalSetting), cmdline.StartOver)
		at := location{p.Topic, resolve(e.dir, p.Topic)}
		return at.located("open", p.Partition, batch.NoOffset, phrase.NewError(batch.Permanent, batch.CodeFileChanged, "open", cause, advice))
	}
	return nil
}

// lastOfEachSeries returns the last name of each series from which records have been read.
func (e *Emitter) lastOfEachSeries() map[string]fileName {
	last := map[string]fileName{}
	for _, f := range e.parts { // order: a maximum is taken
		if f.planned == 0 || !e.source.matches(f.name) {
			continue
		}
		name := parseName(f.name)
		other := last[name.series]
		if name.date > other.date || name.date == other.date && name.text > other.text {
			last[name.series] = name
		}
	}
	return last
}

// fileName is the name of a file, with what it says about the file's place among others.
type fileName struct {
	text   string
	series string // equal for names that can be compared
	date   string // the digits of its first date, and of the time after it; "" if it has none
}

// A counter is below smallCounter, or at most maxCounterGap before the one that has been read. Other numbers may be random.
const (
	smallCounter  = 1000
	maxCounterGap = 100
)

const (
	yearPattern      = `(?:19|20)\d\d`
	monthPattern     = `(?:0[1-9]|1[0-2])`
	dayPattern       = `(?:0[1-9]|[12]\d|3[01])`
	clockPattern     = `[0-2]\d[-:]?[0-5]\d(?:[-:]?[0-5]\d)?`
	separatorPattern = `(?:[-_./]|/[a-z]+=)`
	// compactDate matches 20260302, and separatedDate 2026-03, 2026/03/02 and year=2026/month=03/day=02.
	compactDate   = yearPattern + monthPattern + dayPattern
	separatedDate = yearPattern + separatorPattern + monthPattern + `(?:` + separatorPattern + dayPattern + `)?`
)

var (
	digitRuns = regexp.MustCompile(`\d+`)
	// dateInName matches a date and any time after it, unless they are part of a longer number.
	dateInName = regexp.MustCompile(`(?:^|\D)((?:` + compactDate + `|` + separatedDate + `)(?:[-_T ]?` + clockPattern + `)?)(?:$|[-_./ TZ])`)
)

// parseName puts a name with a date into one series with those that have the same text before it. Other names are in
// one series if they differ only in their numbers.
func parseName(text string) fileName {
	at := dateInName.FindStringSubmatchIndex(text)
	if at == nil {
		return fileName{text: text, series: withoutNumbers(text)}
	}
	start, end := at[2], at[3]
	digits := digitRuns.FindAllString(text[start:end], -1)
	return fileName{text: text, series: text[:start] + "\x00", date: strings.Join(digits, "")}
}

func withoutNumbers(name string) string { return digitRuns.ReplaceAllString(name, "0") }

// isBefore reports whether n clearly belongs before another name of its series, and would have been read before it.
func (n fileName) isBefore(other fileName) bool {
	if n.text >= other.text {
		return false
	}
	common := min(len(n.date), len(other.date))
	if n.date[:common] != other.date[:common] {
		return n.date < other.date
	}
	isPartOfJob := strings.HasPrefix(filepath.Base(n.text), "part-") // a job's parts appear in any order
	return !isPartOfJob && hasLowerCounter(n.text, other.text)
}

// hasLowerCounter reports whether two names differ in only one number, which looks like a counter and is lower in a.
func hasLowerCounter(a, b string) bool {
	if withoutNumbers(a) != withoutNumbers(b) {
		return false
	}
	others := digitRuns.FindAllString(b, -1)
	differences := 0
	isLower := false
	for i, number := range digitRuns.FindAllString(a, -1) {
		if number != others[i] {
			differences++
			isLower = countsUpTo(number, others[i])
		}
	}
	return differences == 1 && isLower
}

// countsUpTo reports whether two numbers look like an earlier and a later value of a counter or of a Unix time.
func countsUpTo(earlier, later string) bool {
	a, errA := strconv.ParseUint(earlier, 10, 64)
	b, errB := strconv.ParseUint(later, 10, 64)
	if errors.Join(errA, errB) != nil || a >= b {
		return false
	}
	isUnixTime := len(later) >= len("1767225600") && later[0] == '1' && b-a < b/100 // half a year
	return b < smallCounter || b-a <= maxCounterGap || isUnixTime
}
