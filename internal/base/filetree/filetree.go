// Package filetree lets the same code list and read the files of a disk and the objects of a bucket.
package filetree

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Tree is a set of files in directories. Its methods behave like the functions of packages os and filepath with the same
// names, and are safe for concurrent use.
type Tree interface {
	Stat(path string) (fs.FileInfo, error)
	Lstat(path string) (fs.FileInfo, error)
	ReadDir(path string) ([]fs.DirEntry, error)
	ReadFile(path string) ([]byte, error)
	Glob(pattern string) ([]string, error)
	Open(path string) (File, error)
}

// File is an open file.
type File interface {
	fs.File
	io.ReaderAt
	io.Seeker
}

// Disk has the files of the operating system.
var Disk Tree = disk{}

type disk struct{}

func (disk) Stat(path string) (fs.FileInfo, error)      { return os.Stat(path) }
func (disk) Lstat(path string) (fs.FileInfo, error)     { return os.Lstat(path) }
func (disk) ReadDir(path string) ([]fs.DirEntry, error) { return os.ReadDir(path) }
func (disk) ReadFile(path string) ([]byte, error)       { return os.ReadFile(path) }
func (disk) Glob(pattern string) ([]string, error)      { return filepath.Glob(pattern) }
func (disk) Open(path string) (File, error)             { return os.Open(path) }

// VersionOf returns what identifies the content of an object. It returns "" for nil, and for a file on a disk.
func VersionOf(info fs.FileInfo) string {
	if object, ok := info.(interface{ Version() string }); ok {
		return object.Version()
	}
	return ""
}

// Same reports whether two descriptions are of the same file, or of the same version of an object. Either may be nil.
func Same(a, b fs.FileInfo) bool {
	if version := VersionOf(a); version != "" {
		return version == VersionOf(b)
	}
	return os.SameFile(a, b)
}
