//go:build !amd64 || purego

package file

func findFeedsInVectors([]uint32, []byte) (n, done int) { return 0, 0 }
