//go:build !amd64 || purego

package jsonscan

var useVectors = false

func matchVectors(doc []byte, shape []member, spans []Span, i, n int) (next, count int) {
	return matchWords(doc, shape, spans, i, n)
}
