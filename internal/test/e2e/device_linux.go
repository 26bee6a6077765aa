package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// namespaceVar is set in the process that has a mount namespace of its own.
const namespaceVar = "TRIDENTD_TEST_NAMESPACE"

// InOwnNamespace reports whether the test has a mount namespace of its own. If not, it first runs the test in a process
// that has one, with further variables.
func InOwnNamespace(t *testing.T, env ...string) bool {
	if testing.Short() {
		t.Skip("it fills a device, which takes too long with -short")
	}
	if os.Getenv(namespaceVar) == "" {
		t.Parallel()
		exe, err := os.Executable()
		if err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command(exe, "-test.run=^"+t.Name()+"$", "-test.v", "-test.count=1")
		cmd.Env = slices.Concat(os.Environ(), env, []string{namespaceVar + "=1"})
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS,
			UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
			GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
			Pdeathsig:   syscall.SIGKILL,
		}
		out, err := cmd.CombinedOutput()
		if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
			t.Fatalf("%v\n%s", err, out)
		}
		return false
	}
	return true
}

// OnSmallDevice gives the job a new data directory on a device of its own. fill leaves only some bytes free there,
// until the file ballast is removed.
func (j *Job) OnSmallDevice(size string) (ballast string, fill func(free int64)) {
	t := j.T
	j.Data = filepath.Join(t.TempDir(), "volume")
	if err := os.Mkdir(j.Data, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount("tmpfs", j.Data, "tmpfs", 0, "size="+size); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(j.Data, 0); err != nil {
			t.Error(err)
		}
	})
	ballast = filepath.Join(j.Data, "ballast")
	return ballast, func(free int64) {
		t.Helper()
		if err := os.RemoveAll(ballast); err != nil {
			t.Fatal(err)
		}
		var st syscall.Statfs_t
		if err := syscall.Statfs(j.Data, &st); err != nil {
			t.Fatal(err)
		}
		b := make([]byte, max(int64(st.Bavail)*st.Bsize-free, 0))
		if err := os.WriteFile(ballast, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
