//go:build !linux

package command

func memoryTotal() int64 { return 0 }
