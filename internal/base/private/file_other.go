//go:build !windows

package private

import "os"

func create(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
}

// IsPrivateFile reports whether a file exists and is as private as WriteFile makes it.
func IsPrivateFile(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode().IsRegular() && info.Mode()&(groupBits|otherBits) == 0 && isOurs(info)
}
