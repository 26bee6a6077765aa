package diag

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/safetext"
)

// This file turns a file as an editor has saved it into the text that a parser reads.

const (
	// MaxFileBytes is the size of the largest file that is read, unless its Dialect is Large.
	MaxFileBytes = 1 << 20
	// MaxLargeFileBytes is the size of the largest file of a Dialect that is Large.
	MaxLargeFileBytes = 4 << 20
)

// ReadFile reads a pipeline file or a test file, or enough of it to show that it is too large.
func ReadFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	var src []byte
	if err == nil {
		src, err = io.ReadAll(io.LimitReader(f, MaxLargeFileBytes+1))
		err = errors.Join(err, f.Close())
	}
	if pe, ok := errors.AsType[*fs.PathError](err); ok {
		err = fmt.Errorf("can't be read: %w", pe.Err)
	}
	if err != nil {
		return nil, Problems{{File: path, Msg: err.Error()}}
	}
	return src, nil
}

// NewReporter returns the reporter of a file. It accepts UTF-8, UTF-16 with a byte order mark, and any kind of line
// end.
func NewReporter(name string, src []byte, d Dialect) (*Reporter, error) {
	limit := MaxFileBytes
	if d.Large {
		limit = MaxLargeFileBytes
	}
	if len(src) > limit {
		return nil, Problems{{
			File: name, Msg: fmt.Sprintf("the file is larger than the limit of %d MiB", limit>>20),
			Hint: "keep data in files of its own",
		}}
	}
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(safetext.Decode(src))
	r := &Reporter{File: name, Text: text, Lines: strings.Split(text, "\n"), dialect: d}
	r.Speller.Language = d.Language
	for i, line := range r.Lines {
		if !utf8.ValidString(line) || strings.Contains(line, "\x00") {
			r.Add(Pos{Line: i + 1, Column: 1}, "save the file as UTF-8", "the line is not UTF-8 text")
		}
	}
	if r.Failed() {
		return nil, r.Err()
	}
	return r, nil
}
