//go:build !purego

package file

import "golang.org/x/sys/cpu"

var hasVectors = cpu.X86.HasAVX2 && cpu.X86.HasBMI1 && cpu.X86.HasPOPCNT

// findFeedsInVectors is like findFeeds, but scans only whole blocks of 64 bytes, and nothing if the CPU lacks AVX2.
func findFeedsInVectors(feeds []uint32, data []byte) (n, done int) {
	if !hasVectors {
		return 0, 0
	}
	return findFeedsAVX2(feeds, data)
}

//go:noescape
func findFeedsAVX2(feeds []uint32, data []byte) (n, done int)
