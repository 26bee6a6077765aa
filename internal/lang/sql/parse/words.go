package parse

import "strings"

// Words returns a valid text in a form that does not depend on its spacing, its comments, or the case of unquoted words.
func Words(text string) string {
	tokens, err := scan(text)
	if err != nil {
		return text
	}
	return wordsOf(text, tokens)
}

// OrderWords is Words for the part of a query from its outermost ORDER BY on. It is empty if there is none.
func OrderWords(query string) string {
	tokens, err := scan(query)
	if err != nil {
		return query
	}
	return wordsOf(query, afterWord(tokens, "order"))
}

func wordsOf(text string, tokens []token) string {
	words := make([]string, len(tokens))
	for i, t := range tokens {
		words[i] = t.word
		if strings.ContainsAny(t.word, `'"$`) {
			words[i] = text[t.start:t.end]
		}
	}
	return strings.Join(words, " ")
}
