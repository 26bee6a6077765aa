package file

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// fileName is the name of a file, with what it says about the file's order among others.
type fileName struct {
	text   string
	key    string // sorts numbers by value, and the files of a log from the oldest to the current one
	series string // equal for names that can be compared
	date   string // the digits of its first year-first date, and of the time after it; "" if it has none
	id     string // its first generated id, such as a UUID; "" if it has none
	stem   string // the text before the id, or else all of it, without the extension of a compression
	log    string // for a rotated file, the name of its log; otherwise ""

	isRandom     bool // its id says nothing about its age
	endsInYear   bool // it has a date such as 28-02-2026, in which either the day or the month may come first
	mayBeRotated bool // its last number may be a counter or an age
}

const (
	// longNumber is the number of digits from which a number may be random. Shorter numbers are counters.
	longNumber = 8
	// maxCounterGap is the largest step at which two long numbers are still taken for values of a counter.
	maxCounterGap = 100
)

const (
	yearPattern      = `(?:19|20)\d\d`
	monthAndDay      = `(?:0[1-9]|1[0-2])(?:0[1-9]|[12]\d|3[01])`
	clockPattern     = `[0-2]\d[-:]?[0-5]\d(?:[-:]?[0-5]\d(?:\d{3}){0,3})?`
	separatorPattern = `(?:[-_./]|/[a-z]+=)`
	// compactDate matches 20260302, and separatedDate 2026-03, 2026/3/2 and year=2026/month=03/day=02.
	compactDate   = yearPattern + monthAndDay
	separatedDate = yearPattern + separatorPattern + `(?:1[0-2]|0?[1-9])(?:` + separatorPattern + `(?:[12]\d|3[01]|0?[1-9]))?`
	dayOrMonth    = `(?:[0-3]?\d|(?i:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec))`
	dateAndClock  = `(?:` + compactDate + `|` + separatedDate + `)(?:[-_T ]?` + clockPattern + `)?`
	// compactStamp matches 2026030209 and 20260302093000123. A number that begins with 19 is more likely a Unix time.
	compactStamp = `20\d\d` + monthAndDay + `\d+`
)

var (
	digitRuns = regexp.MustCompile(`\d+`)
	// dateInName matches a date and any time after it.
	dateInName = regexp.MustCompile(`(?:^|\D)(` + dateAndClock + `|` + compactStamp + `)(?:$|[-_./ TZ])`)
	// yearLastDate matches 28022026, 2-28-2026 and 28.Feb.2026.
	yearLastDate = regexp.MustCompile(`(?:^|\D)(?:(?:[0-3]\d){2}|(?:` + dayOrMonth + `[-_.]){2})` + yearPattern + `(?:$|\D)`)
	// sixDigitDate matches a number such as 280226, in which the day or the month may come first.
	sixDigitDate = regexp.MustCompile(`^(?:0[1-9]|[12]\d|3[01]){2}\d\d$`)
	// longWords matches a UUID, or a word that is long enough to be an id.
	longWords = regexp.MustCompile(`[[:xdigit:]]{8}(?:-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}|[[:alnum:]]{6,}`)
	// sortableID matches a ULID or a UUID of version 7. Both begin with the time at which they were made.
	sortableID = regexp.MustCompile(`^01(?:[[:alnum:]]{24}$|.{6}-.{4}-7)`)
)

// parseName parses the name of a file. It looks for dates and ids only after the first fixed bytes, which all files of a
// path have in common. exists reports whether there is a file with another name.
//
// A name with a date is in one series with those that have the same text before it. Other names are in one series if they
// differ only in their numbers.
func parseName(text string, fixed int, exists func(name string) bool) fileName {
	plain := uncompressed(text)
	n := fileName{text: text, key: byValue(plain), series: withoutNumbers(plain), stem: plain}
	n.endsInYear = yearLastDate.MatchString(text[fixed:])
	n.findID(plain, fixed)
	n.findLog(exists)
	n.findDate(fixed)
	return n
}

func (n *fileName) findDate(fixed int) {
	at := dateInName.FindStringSubmatchIndex(n.text[fixed:])
	if at == nil || n.endsInYear {
		return
	}
	start, end := fixed+at[2], fixed+at[3]
	date := n.text[start:end]
	if before, isInID := strings.CutSuffix(n.id, date); isInID && idIn(before) != "" {
		return // the id ends like a date by chance
	}
	n.series = n.text[:start] + "\x00"
	for _, digits := range digitRuns.FindAllString(date, -1) {
		n.date += fmt.Sprintf("%02s", digits)
	}
}

func (n *fileName) findID(plain string, fixed int) {
	for _, at := range longWords.FindAllStringIndex(plain[min(fixed, len(plain)):], -1) {
		start, end := fixed+at[0], fixed+at[1]
		n.id = idIn(plain[start:end])
		if n.id == "" {
			continue
		}
		n.isRandom = !sortableID.MatchString(n.id)
		n.key = byValue(plain[:start]) + n.id + byValue(plain[start+len(n.id):])
		n.stem = plain[:start]
		if n.isPartOfJob() {
			n.stem = n.stem[:strings.LastIndexByte(n.stem, '/')+1]
		}
		return
	}
}

// idIn returns the part of a word that looks generated, or "". That is a hexadecimal word, or one that often changes
// between digits and cases of letters. A number at the end of the second kind is left out, because it may be a counter.
func idIn(word string) string {
	beforeNumber := trimNumber(word)
	isHex := strings.Trim(word, "0123456789abcdefABCDEF-") == ""
	isLongWithDigitsAndLetters := len(word) >= 8 && strings.ContainsAny(word, "0123456789") && beforeNumber != ""
	switch {
	case strings.HasPrefix(word, "000") && len(word) <= 24: // a hexadecimal counter
		return ""
	case isHex && (isLongWithDigitsAndLetters || looksMixed(word)) || sortableID.MatchString(word):
		return word
	case looksMixed(beforeNumber):
		return beforeNumber
	}
	return ""
}

func looksMixed(word string) bool {
	changes := 0
	for i := 1; i < len(word); i++ {
		a, b := rune(word[i-1]), rune(word[i])
		if unicode.IsDigit(a) != unicode.IsDigit(b) || unicode.IsLower(a) && unicode.IsUpper(b) {
			changes++
		}
	}
	return changes >= 3 && 4*changes >= len(word)
}

// findLog recognizes a rotated file. A name such as data.csv.2 is taken for one only if data.csv exists, and may even then
// have a counter, as a repeated download does.
func (n *fileName) findLog(exists func(name string) bool) {
	name := parseLogName(n.text)
	age, isAge := name.age()
	ext := path.Ext(name.log)
	n.mayBeRotated = isAge && ext != "" && ext != ".log"
	if name.suffix == "" || ext != ".log" && !exists(name.log) {
		n.key += "\x01" // after its own rotated files
		return
	}
	n.log = name.log
	n.key = byValue(name.log) + "\x00" + byValue(name.suffix)
	if isAge {
		n.key = fmt.Sprintf("%s\x00~%03d", byValue(name.log), maxAge-age)
		n.series = name.log + "\x01"
	}
}

// byValue returns a text in which each number is preceded by its length, so that the byte order compares their values.
func byValue(name string) string {
	return replaceNumbers(name, func(key []byte, number string) []byte {
		number = strings.TrimLeft(number, "0")
		return append(append(key, '0', byte(len(number))), number...)
	})
}

func withoutNumbers(name string) string {
	return replaceNumbers(name, func(text []byte, _ string) []byte { return append(text, '0') })
}

func replaceNumbers(name string, appendFor func(text []byte, number string) []byte) string {
	text := make([]byte, 0, 2*len(name))
	for name != "" {
		number, rest := cutNumber(name)
		if number == "" {
			text = append(text, name[0])
			name = name[1:]
			continue
		}
		text = appendFor(text, number)
		name = rest
	}
	return string(text)
}

// cutNumber splits a text after its leading digits.
func cutNumber(text string) (number, rest string) {
	end := 0
	for end < len(text) && '0' <= text[end] && text[end] <= '9' {
		end++
	}
	return text[:end], text[end:]
}

// trimNumber returns a text without its trailing digits.
func trimNumber(text string) string { return strings.TrimRight(text, "0123456789") }

// isPartOfJob reports whether a job such as Spark's has named the file. A job's parts appear in any order.
func (n *fileName) isPartOfJob() bool { return strings.HasPrefix(path.Base(n.text), "part-") }

// compareDates compares the dates of two names, as far as both go.
func (n *fileName) compareDates(other *fileName) int {
	common := min(len(n.date), len(other.date))
	return strings.Compare(n.date[:common], other.date[:common])
}

// sharesSeriesAndDay reports whether two names have the same text before the same day. What follows the day may be a
// counter that looks like a time, so their keys order them, and not their dates.
func (n *fileName) sharesSeriesAndDay(other *fileName) bool {
	day := n.date[:min(len(n.date), len("20060102"))]
	return n.series == other.series && strings.HasPrefix(other.date, day)
}

// follows reports whether the names alone show that n is newer than a name that sorts before it.
func (n *fileName) follows(earlier *fileName) bool {
	switch {
	case earlier.mayBeRotated:
		return false
	case earlier.log != "" && (earlier.log == n.log || earlier.log == n.stem):
		return true
	case n.compareDates(earlier) > 0:
		return true
	}
	return countsUpTo(onlyDifference(earlier.stem, n.stem))
}

// onlyDifference returns the numbers in which two texts differ, if that is their only difference.
func onlyDifference(a, b string) (inA, inB string) {
	i := commonPrefix(a, b)
	i = len(trimNumber(a[:i]))
	inA, restOfA := cutNumber(a[i:])
	inB, restOfB := cutNumber(b[i:])
	if restOfA != restOfB || inA == inB || inA == "" || inB == "" {
		return "", ""
	}
	return inA, inB
}

// commonPrefix returns the number of bytes with which both texts begin.
func commonPrefix(a, b string) int {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// countsUpTo reports whether two numbers look like an earlier and a later value of a counter or of a Unix time.
func countsUpTo(earlier, later string) bool {
	if earlier == "" || byValue(earlier) >= byValue(later) {
		return false
	}
	mayBeDates := sixDigitDate.MatchString(earlier) && sixDigitDate.MatchString(later)
	isShort := len(later) < longNumber && !mayBeDates
	isPadded := strings.HasPrefix(later, "00")
	return isShort || isPadded || isJustBelow(earlier, later)
}

// isJustBelow reports whether one number is lower than another, and too close to it for both to be random.
func isJustBelow(earlier, later string) bool {
	a, errA := strconv.ParseUint(earlier, 10, 64)
	b, errB := strconv.ParseUint(later, 10, 64)
	if errors.Join(errA, errB) != nil || a >= b {
		return false
	}
	isUnixTime := len(later) >= len("1767225600") && later[0] == '1' && b-a < b/100 // half a year
	return b-a <= maxCounterGap || isUnixTime
}

// mayBeRandom reports whether two names seem to differ by chance: in an id, or in a long number that is no counter.
func mayBeRandom(n, other *fileName) bool {
	if n.id != "" || other.id != "" {
		return true
	}
	a, b := onlyDifference(n.stem, other.stem)
	return max(len(a), len(b)) >= longNumber && !n.endsInYear && !countsUpTo(a, b)
}
