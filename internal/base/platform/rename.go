package platform

import (
	"os"
	"path/filepath"
)

// RenameDurably renames a file or directory, and syncs the directory that it is then in.
func RenameDurably(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(to))
}
