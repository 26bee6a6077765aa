package private

import (
	"io/fs"
	"os"
	"reflect"

	"golang.org/x/sys/windows"
)

// ownerOnly returns a security descriptor that makes the process's user the owner, admits only that user, and inherits
// nothing.
func ownerOnly() (*windows.SECURITY_DESCRIPTOR, error) {
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return nil, err
	}
	sid := user.User.Sid.String()
	return windows.SecurityDescriptorFromString("O:" + sid + "D:P(A;;FA;;;" + sid + ")")
}

func create(path string) (*os.File, error) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return nil, err
	}
	descriptor, err := ownerOnly()
	if err != nil {
		return nil, err
	}
	size := reflect.TypeFor[windows.SecurityAttributes]().Size()
	attributes := &windows.SecurityAttributes{Length: uint32(size), SecurityDescriptor: descriptor}
	handle, err := windows.CreateFile(name, windows.GENERIC_WRITE, 0, attributes, windows.CREATE_NEW, windows.FILE_ATTRIBUTE_NORMAL, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "create", Path: path, Err: err}
	}
	return os.NewFile(uintptr(handle), path), nil
}

// IsPrivateFile reports whether a file exists and is as private as WriteFile makes it.
func IsPrivateFile(path string) bool {
	const parts = windows.OWNER_SECURITY_INFORMATION | windows.DACL_SECURITY_INFORMATION
	want, err := ownerOnly()
	if err != nil {
		return false
	}
	got, err := windows.GetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, parts)
	// Windows may add the flag of automatic inheritance, which has no effect on a protected list.
	return err == nil && got.SetControl(windows.SE_DACL_AUTO_INHERITED, 0) == nil && got.String() == want.String()
}
