package file

import (
	"bytes"
	"errors"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
	"golang.org/x/text/transform"
)

// encodingNamed returns the encoding with a name, which is nil for UTF-8. A byte order mark is decoded like any other
// character.
func encodingNamed(name string) (enc encoding.Encoding, ok bool) {
	name = canonicalEncoding(name, "")
	switch name {
	case "":
		return nil, true
	case "utf-16le":
		return unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), true
	case "utf-16be":
		return unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM), true
	case "utf-32le":
		return utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM), true
	case "utf-32be":
		return utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM), true
	}
	enc, err := htmlindex.Get(name)
	if err != nil {
		enc, err = ianaindex.IANA.Encoding(name)
	}
	return enc, err == nil && enc != nil && enc != encoding.Replacement
}

// canonicalEncoding returns the name under which an encoding is recorded. detected supplies the byte order for a name
// without one.
func canonicalEncoding(name, detected string) string {
	name = strings.ToLower(strings.TrimSpace(name))
	switch name {
	case "utf-8", "utf8":
		return ""
	case "latin-1":
		return "latin1"
	case "utf-16", "utf-32":
		if detected == name+"be" {
			return detected
		}
		return name + "le"
	}
	return name
}

// detectEncoding recognizes UTF-16 and UTF-32 by a byte order mark, and UTF-16 also by the zero bytes of two ASCII
// characters. It returns "" for anything else.
func detectEncoding(head []byte) string {
	starts := func(prefix string) bool { return bytes.HasPrefix(head, []byte(prefix)) }
	switch {
	case starts("\xff\xfe\x00\x00"):
		return "utf-32le"
	case starts("\x00\x00\xfe\xff"):
		return "utf-32be"
	case starts("\xff\xfe"):
		return "utf-16le"
	case starts("\xfe\xff"):
		return "utf-16be"
	case len(head) < 4:
	case head[0] != 0 && head[1] == 0 && head[2] != 0 && head[3] == 0:
		return "utf-16le"
	case head[0] == 0 && head[1] != 0 && head[2] == 0 && head[3] != 0:
		return "utf-16be"
	}
	return ""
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
