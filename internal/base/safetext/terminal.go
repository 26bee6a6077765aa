// Package safetext handles text that comes from outside. It decodes files that an editor has saved, and keeps data from
// acting on what displays it: a terminal or a spreadsheet.
package safetext

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// Escape replaces what a terminal would interpret with a visible escape: control characters other than line feed and
// tab, bidirectional overrides, and invalid UTF-8. Valid JSON stays valid and keeps its meaning.
func Escape(s string) string { return escape(s, isUnsafe) }

// EscapeLine is like Escape, but also replaces line feeds, so that the text stays on one line.
func EscapeLine(s string) string {
	return escape(s, func(r rune) bool { return r == '\n' || isUnsafe(r) })
}

func isUnsafe(r rune) bool {
	return unicode.IsControl(r) && r != '\n' && r != '\t' || 0x202a <= r && r <= 0x202e || 0x2066 <= r && r <= 0x2069
}

func escape(s string, unsafe func(rune) bool) string {
	if !strings.ContainsFunc(s, unsafe) && utf8.ValidString(s) {
		return s
	}
	var b strings.Builder
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && n == 1:
			fmt.Fprintf(&b, `\x%02x`, s[0])
		case unsafe(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			b.WriteString(s[:n])
		}
		s = s[n:]
	}
	return b.String()
}

// Writer applies Escape to everything that it writes. It is safe for concurrent use.
type Writer struct {
	w       io.Writer
	mu      sync.Mutex
	partial string // the start of a character that the next write completes
}

// NewWriter returns a Writer that writes to w.
func NewWriter(w io.Writer) *Writer { return &Writer{w: w} }

// Unwrap returns the underlying writer if w is a *Writer, and otherwise w. Progress bars draw on it.
func Unwrap(w io.Writer) io.Writer {
	if safe, ok := w.(*Writer); ok {
		return safe.w
	}
	return w
}

// Write implements io.Writer.
func (w *Writer) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.partial + string(b)
	end := len(s)
	for i := max(0, len(s)-utf8.UTFMax+1); i < len(s); i++ {
		if !utf8.FullRuneInString(s[i:]) {
			end = i
			break
		}
	}
	w.partial = s[end:]
	if _, err := io.WriteString(w.w, Escape(s[:end])); err != nil {
		return 0, err
	}
	return len(b), nil
}
