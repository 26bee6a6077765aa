package collation

import (
	"bytes"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/collate"
)

// libcWeigher follows strcoll of the GNU C library, from version 2.28. That compares letters and digits, then their
// accents, and then their case. Only then does it compare spaces, punctuation and symbols, by position and code point.
type libcWeigher struct {
	rules  *collate.Collator
	buffer collate.Buffer
	// These are the sort keys of the lowest numeral and the lowest letter.
	firstNumeral, firstLetter []byte

	// These describe the current text.
	letters     []byte // the text without its punctuation
	accented    []byte // the characters of letters whose accents count
	punctuation []byte
}

// class is a kind of character.
type class int

const (
	punctuation class = iota // including spaces and symbols
	numeral                  // a digit or a currency sign
	letter
)

// fractions removes the slash from the usual fractions, because it has no weight either.
var fractions = strings.NewReplacer("¼", "¹₄", "½", "¹₂", "¾", "³₄")

func newLibcWeigher(rules *collate.Collator) *libcWeigher {
	w := &libcWeigher{rules: rules}
	w.firstNumeral = bytes.Clone(rules.KeyFromString(&w.buffer, "¤"))
	w.firstLetter, _, _ = splitLevels(bytes.Clone(rules.KeyFromString(&w.buffer, "a")))
	return w
}

func (w *libcWeigher) appendWeights(dst []byte, text string) []byte {
	w.separate(text)
	w.buffer.Reset()
	letters, accents, cases := w.levels(w.letters)
	if len(w.accented) < len(w.letters) {
		_, accents, _ = w.levels(w.accented)
	}
	for _, level := range [][]byte{letters, accents, cases, w.punctuation} {
		dst = append(dst, level...)
		dst = append(dst, 0, 0)
	}
	return dst
}

// levels returns the weights of a text without punctuation. They are valid until the buffer is reset.
func (w *libcWeigher) levels(text []byte) (letters, accents, cases []byte) {
	if bytes.ContainsAny(text, "¼½¾") {
		text = []byte(fractions.Replace(string(text)))
	}
	return splitLevels(w.rules.Key(&w.buffer, text))
}

// separate sets the fields that describe a text.
func (w *libcWeigher) separate(text string) {
	const (
		separator      = 0x01 // has no weight, but keeps its neighbours from forming one letter, such as the Czech ch
		notPunctuation = 0xff // follows all punctuation
	)
	w.letters = w.letters[:0]
	w.accented = w.accented[:0]
	w.punctuation = w.punctuation[:0]
	secondLast, last := letter, letter
	for _, r := range text {
		current := w.classOf(r)
		if current == punctuation {
			w.punctuation = utf8.AppendRune(w.punctuation, max(r, 1)) // a zero would end the level
			r = separator
		} else {
			w.punctuation = append(w.punctuation, notPunctuation)
		}
		// When strcoll compares accents, it skips the second last of the other characters before a letter. So "1 B"
		// precedes "1b", although "a B" follows "ab".
		if secondLast == numeral && last != letter && current == letter {
			w.accented = withoutSecondLast(w.accented)
		}
		w.letters = utf8.AppendRune(w.letters, r)
		w.accented = utf8.AppendRune(w.accented, r)
		secondLast, last = last, current
	}
}

func withoutSecondLast(text []byte) []byte {
	_, size := utf8.DecodeLastRune(text)
	end := len(text) - size
	_, size = utf8.DecodeLastRune(text[:end])
	return slices.Delete(text, end-size, end)
}

// classOf returns the class of a character. Beyond ASCII it uses the collation weights, because the tables of package
// unicode change with the version of Go.
func (w *libcWeigher) classOf(r rune) class {
	const firstEmoji, lastEmoji = 0x1f300, 0x1faff // most are newer than the weights
	switch isASCII := r < utf8.RuneSelf; {
	case isASCII && unicode.IsLetter(r):
		return letter
	case isASCII && unicode.IsDigit(r), r == '$':
		return numeral
	case isASCII, r >= firstEmoji && r <= lastEmoji:
		return punctuation
	}
	w.buffer.Reset()
	key := w.rules.KeyFromString(&w.buffer, string(r))
	letters, accents, _ := splitLevels(key)
	switch isAccent := len(letters) == 0 && len(accents) > 0; {
	case isAccent, bytes.Compare(key, w.firstLetter) >= 0:
		return letter
	case bytes.Compare(key, w.firstNumeral) >= 0:
		return numeral
	}
	return punctuation
}

// splitLevels takes a key of x/text apart.
func splitLevels(key []byte) (letters, accents, cases []byte) {
	letters, key = cutLevel(key)
	accents, cases = cutLevel(key)
	return letters, accents, cases
}

// cutLevel cuts a key at the weight zero. A weight has two bytes, or three if its first bit is set.
func cutLevel(key []byte) (level, rest []byte) {
	end := 0
	for key[end] != 0 || key[end+1] != 0 {
		end += 2 + int(key[end]>>7)
	}
	return key[:end], key[end+2:]
}
