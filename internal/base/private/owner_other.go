//go:build !unix

package private

import "io/fs"

// On Windows, a directory inherits its parent's access control list, and has no mode to change.
func isOurs(fs.FileInfo) bool { return false }
