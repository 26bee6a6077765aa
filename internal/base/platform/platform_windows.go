package platform

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"
)

// RenamesBusyDirs reports whether a directory can be renamed while a file in it is open.
const RenamesBusyDirs = false

// Exchange returns errors.ErrUnsupported: Windows cannot swap two directories atomically.
func Exchange(_, _ string) error { return errors.ErrUnsupported }

// SyncDir only checks that dir exists. Windows refuses to flush a directory, and NTFS journals changes to its entries.
func SyncDir(dir string) error {
	_, err := os.Stat(dir)
	return err
}

// CheckWritable returns the reason why the process cannot create files in dir, or nil if it can. It creates and removes
// a file, which is the only test that takes access control lists into account.
func CheckWritable(dir string) error {
	f, err := os.CreateTemp(dir, ".tridentd-doctor-*")
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// IsMountPoint reports whether dir, which is an absolute path, is the root of a volume.
func IsMountPoint(dir string) (bool, error) {
	name, err := windows.UTF16PtrFromString(dir)
	if err != nil {
		return false, err
	}
	volume := make([]uint16, windows.MAX_LONG_PATH)
	if err := windows.GetVolumePathName(name, &volume[0], uint32(len(volume))); err != nil {
		return false, &os.PathError{Op: "GetVolumePathName", Path: dir, Err: err}
	}
	return strings.EqualFold(filepath.Clean(windows.UTF16ToString(volume)), filepath.Clean(dir)), nil
}

// IsLink reports whether a mode from os.Lstat is that of a link that os.Readlink resolves. Junctions are irregular
// files that, unlike other reparse points, are not directories.
func IsLink(mode fs.FileMode) bool {
	return mode&fs.ModeSymlink != 0 || mode&fs.ModeIrregular != 0 && !mode.IsDir()
}

// TryLock takes an exclusive lock on f without waiting. Closing f or ending the process releases it.
func TryLock(f *os.File) error {
	const flags = windows.LOCKFILE_EXCLUSIVE_LOCK | windows.LOCKFILE_FAIL_IMMEDIATELY
	return windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, new(windows.Overlapped))
}

// DiskSpace returns the bytes available to the process on the device that holds dir, and the size of the device.
func DiskSpace(dir string) (free, size uint64, err error) {
	name, err := windows.UTF16PtrFromString(dir)
	if err == nil {
		err = windows.GetDiskFreeSpaceEx(name, &free, &size, nil)
	}
	return free, size, err
}

var globalMemoryStatusEx = windows.NewLazySystemDLL("kernel32.dll").NewProc("GlobalMemoryStatusEx")

// TotalMemory returns the machine's memory in bytes, or 0 if it is not known.
func TotalMemory() int64 {
	status := struct { // MEMORYSTATUSEX
		length, _ uint32
		totalPhys uint64
		_         [6]uint64
	}{length: 64}
	if ok, _, _ := globalMemoryStatusEx.Call(uintptr(unsafe.Pointer(&status))); ok == 0 {
		return 0
	}
	return int64(status.totalPhys)
}

// OpenFileLimit returns 0, for unknown.
func OpenFileLimit() uint64 { return 0 }

// HardLinked reports no hard links, because Windows counts them only for an open file.
func HardLinked(fs.FileInfo) (_ FileID, ok bool) { return FileID{}, false }
