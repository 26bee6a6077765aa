package parse

import (
	"strings"

	"github.com/sqlc-dev/oliphant/ast"
)

// Piece is a part of a statement without its comments, up to the end of a list of options or of the statement.
type Piece struct {
	Text    string
	Options string // with their parentheses; empty in the last piece
	Subject string // the first words of what has the options, such as "create table orders"
}

// SplitAtOptions divides one of the file's statements at each WITH (...) and SET (...). It returns nil if the statement
// has a command of psql within it.
//
// The strings in each Text are emptied, except those within the nodes used, and the language and body of a function.
func (f *File) SplitAtOptions(raw *ast.RawStmt, used []*ast.Node) (pieces []Piece) {
	text := f.Text[raw.StmtLocation : raw.StmtLocation+raw.StmtLen]
	tokens, err := scan(text)
	if err != nil {
		return nil
	}
	r := redactor{statement: statement{text, tokens}, raw: raw}
	for _, n := range used {
		r.used = append(r.used, extentOf(n, raw))
	}
	done, subject := 0, 0 // an offset, and the index of a token
	for i := 1; i < len(tokens); i++ {
		switch tokens[i].word {
		case "create": // CREATE SCHEMA can hold several statements
			subject = i
		case "(":
			open := i
			i = min(r.closing(open), len(tokens)-1)
			if before := tokens[open-1].word; before == "with" || before == "set" {
				start, end := tokens[open].start, tokens[i].end
				pieces = append(pieces, Piece{
					Text: r.between(done, start), Options: text[start:end], Subject: firstWords(tokens[subject : open-1]),
				})
				done = end
			}
		}
	}
	return append(pieces, Piece{Text: r.between(done, len(text)) + ";\n"})
}

// firstWords joins the words that precede the first parenthesis or string.
func firstWords(tokens []token) string {
	var words []string
	for _, t := range tokens {
		if t.word == "(" || t.isString() {
			break
		}
		words = append(words, t.word)
	}
	return strings.Join(words, " ")
}
