package collation

import (
	"bytes"
	"strings"
	"sync"

	"golang.org/x/text/collate"
	"golang.org/x/text/language"
)

// Version identifies the bytes of the sort keys. Stored plans and indexes include it. It must change if any key does,
// which a new release of x/text can cause. TestKeysAreThoseOfTheVersion notices that.
const Version = "1"

// maxWeighed is the number of leading bytes of a text that the rules apply to. It bounds the memory of a key, whose
// weights can take 30 times as much.
const maxWeighed = 16 << 10

// Collator computes the sort keys of a collation. It is safe for concurrent use.
type Collator struct {
	weighers *sync.Pool // nil for the order of the code points
}

// New returns the Collator for a result of Canonical.
func New(name string) Collator {
	if !IsLinguistic(name) {
		return Collator{}
	}
	tag, isICU := Language(name)
	switch base, _, _ := strings.Cut(tag, "-"); {
	case base == "nb", base == "no": // x/text finds the Norwegian rules only under this name
		tag = "nn"
	case tag == "fr-CA": // the last accent counts first, which its tables do not say
		tag += "-u-kb-true"
	}
	return Collator{weighers: &sync.Pool{New: func() any {
		rules := collate.New(language.Make(tag))
		if isICU {
			return &icuWeigher{rules: rules}
		}
		return newLibcWeigher(rules)
	}}}
}

// AppendKey appends bytes that sort as the text does. They end with the text, so different texts have different keys.
func (c Collator) AppendKey(dst []byte, text string) []byte {
	if c.weighers != nil {
		w := c.weighers.Get().(weigher)
		dst = w.appendWeights(dst, strings.ToValidUTF8(text[:min(len(text), maxWeighed)], "\ufffd"))
		c.weighers.Put(w)
	}
	return append(dst, text...)
}

// Misordered counts the texts that the collation puts before their predecessor in a list.
func (c Collator) Misordered(texts []string) (n int) {
	var previous []byte
	for _, text := range texts {
		key := c.AppendKey(nil, text)
		if bytes.Compare(previous, key) > 0 {
			n++
		}
		previous = key
	}
	return n
}

// weigher appends the part of a key that precedes the text. No such part is a prefix of another.
type weigher interface {
	appendWeights(dst []byte, text string) []byte
}

// icuWeigher compares the letters, then their accents, and then their case. Spaces, punctuation and symbols count as
// letters that precede all others.
type icuWeigher struct {
	rules  *collate.Collator
	buffer collate.Buffer
}

func (w *icuWeigher) appendWeights(dst []byte, text string) []byte {
	w.buffer.Reset()
	dst = append(dst, w.rules.KeyFromString(&w.buffer, text)...)
	return append(dst, 0)
}
