//go:build !linux || !cgo

package malloc

func setMmapThreshold(int) {}

func trim() {}
