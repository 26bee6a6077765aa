//go:build !purego

package jsonscan

import "golang.org/x/sys/cpu"

var useVectors = cpu.X86.HasAVX2

// matchVectors is matchWords with AVX2, for a document of at least vectorSize bytes. It also stops at a lead or a
// number that is longer than a vector. It reads nothing outside the document.
//
//go:noescape
func matchVectors(doc []byte, shape []member, spans []Span, i, n int) (next, count int)
