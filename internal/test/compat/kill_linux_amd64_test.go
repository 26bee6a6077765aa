//go:build !record

package compat

import (
	"os/exec"
	"runtime"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// writeCalls are the system calls by which a process changes a file or sends a request.
var writeCalls = []uint64{
	unix.SYS_WRITE, unix.SYS_PWRITE64, unix.SYS_FSYNC, unix.SYS_FDATASYNC, unix.SYS_RENAMEAT, unix.SYS_RENAMEAT2,
	unix.SYS_LINKAT, unix.SYS_UNLINKAT, unix.SYS_MKDIRAT,
}

// killBeforeWrite runs a command, and kills it when it is about to make the write with a number, counted from 1. It
// returns how many writes the process has begun, which is fewer if it has ended by itself.
func killBeforeWrite(cmd *exec.Cmd, number int) (writes int, _ error) {
	runtime.LockOSThread() // only the thread that has started a process can trace it
	defer runtime.UnlockOSThread()
	cmd.SysProcAttr = &syscall.SysProcAttr{Ptrace: true, Setpgid: true}
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	defer cmd.Wait() // the loop has taken the exit status, so this only releases the command
	pid := cmd.Process.Pid
	isSetUp := false
	for {
		var status unix.WaitStatus
		thread, err := unix.Wait4(-pid, &status, unix.WALL, nil)
		if err == unix.EINTR {
			continue
		}
		if err != nil || thread == pid && !status.Stopped() {
			return writes, err
		}
		if !isSetUp {
			isSetUp = true
			if err := unix.PtraceSetOptions(pid, unix.PTRACE_O_TRACECLONE|unix.PTRACE_O_TRACESYSGOOD|unix.PTRACE_O_EXITKILL); err != nil {
				return writes, err
			}
		}
		signal := status.StopSignal()
		if signal == unix.SIGTRAP|0x80 && beginsWrite(thread) {
			writes++
			if writes == number {
				_ = unix.Kill(pid, unix.SIGKILL) // it is stopped, so it exists
			}
		}
		if signal&^0x80 == unix.SIGTRAP || signal == unix.SIGSTOP { // the tracing has caused these
			signal = 0
		}
		_ = unix.PtraceSyscall(thread, int(signal)) // the thread may have ended
	}
}

// beginsWrite reports whether a thread has stopped at the entry of one of the writeCalls.
func beginsWrite(thread int) bool {
	var registers unix.PtraceRegs
	if unix.PtraceGetRegs(thread, &registers) != nil {
		return false
	}
	isEntry := int64(registers.Rax) == -int64(unix.ENOSYS)
	return isEntry && slices.Contains(writeCalls, registers.Orig_rax)
}
