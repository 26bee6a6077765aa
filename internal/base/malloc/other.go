//go:build !linux || !cgo

package malloc

func setMmapThreshold(int) {}
