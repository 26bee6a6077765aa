package file

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode/utf32"
	"golang.org/x/text/transform"

	"github.com/tridentd/tridentd/internal/base/phrase"
)

// byteOrderMark stays in the decoded text of a file, because stored fingerprints and offsets include it. The first
// record begins after it.
var byteOrderMark = []byte("\ufeff")

// wideEncodings are those for which the indexes of names have no decoder.
var wideEncodings = map[string]encoding.Encoding{
	"utf-32le": utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM),
	"utf-32be": utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM),
}

// canonicalEncoding returns the name under which the setting of an encoding is recorded. It is "" for UTF-8.
func canonicalEncoding(name string) string {
	name = strings.ToLower(strings.TrimSpace(name))
	switch name {
	case "utf-8", "utf8":
		return ""
	case "latin-1":
		return "latin1"
	case "utf-16", "utf-32":
		return name + "le"
	}
	return name
}

// encodingNamed returns the encoding with a canonical name. It is nil for UTF-8, which needs no decoding. Pipelines
// and stored positions have names of both the WHATWG and IANA.
func encodingNamed(name string) (enc encoding.Encoding, ok bool) {
	if enc, ok := wideEncodings[name]; ok || name == "" {
		return enc, true
	}
	if enc, err := htmlindex.Get(name); err == nil {
		return enc, enc != encoding.Replacement
	}
	enc, err := ianaindex.IANA.Encoding(name)
	return enc, err == nil && enc != nil
}

// markedEncoding returns the name of the encoding whose byte order mark begins a file. unicode.BOMOverride cannot serve
// here: a position records the name, and includes the mark.
func markedEncoding(head []byte) (name string, ok bool) {
	for _, name := range []string{"utf-32le", "utf-32be", "utf-16le", "utf-16be"} { // the longer marks first
		enc, _ := encodingNamed(name)
		if text, err := enc.NewDecoder().Bytes(head); err == nil && bytes.HasPrefix(text, byteOrderMark) {
			return name, true
		}
	}
	return "", bytes.HasPrefix(head, byteOrderMark)
}

// encodingOf returns the name of the encoding of a file that begins with head. A byte order mark overrides the setting.
func (r *reading) encodingOf(head []byte) string {
	if r.format.Encoding == "" && !r.detects() { // the records may be binary
		return ""
	}
	if name, ok := markedEncoding(head); ok {
		return name
	}
	return canonicalEncoding(r.format.Encoding)
}

// checkEncoding refuses a file with zero bytes among its first characters, as in UTF-16 and UTF-32, unless the user has
// named its encoding. Leading zero bytes do not count: a log has them after it was truncated under its writer.
func (r *reading) checkEncoding(sample []byte) error {
	text := bytes.TrimLeft(sample, "\x00")
	if r.format.Encoding != "" || !slices.Contains(text[:min(len(text), 4)], 0) {
		return nil
	}
	return misconfigured(errors.New("the file is not UTF-8 text, and has no byte order mark"),
		phrase.Of("save it as UTF-8, or name its encoding, as in %s", utf16Setting))
}

// growingText decodes a file that may end in the middle of a character because it is still being written. It withholds
// that character, where transform.Reader alone would replace it.
type growingText struct {
	transform.Transformer
	partial bool // the input ended in the middle of a character
}

func (g *growingText) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	nDst, nSrc, err = g.Transformer.Transform(dst, src, false)
	if atEOF && errors.Is(err, transform.ErrShortSrc) {
		g.partial = true
		return nDst, len(src), nil
	}
	return nDst, nSrc, err
}

// decode makes the stream deliver UTF-8.
func (s *stream) decode(name string) {
	if enc, _ := encodingNamed(name); enc != nil {
		s.text = &growingText{Transformer: enc.NewDecoder()}
		s.r, s.seekable = transform.NewReader(s.r, s.text), false
	}
}

// errPartialCharacter is the error for a file that ends in the middle of a character.
var errPartialCharacter = &damage{"the file ends in the middle of a character"}
