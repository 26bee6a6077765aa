//go:build !linux

package main

import (
	"errors"
	"os"
	"time"
)

var errNeedsLinux = errors.New("the live scenarios need Linux")

func exactTime(int) (time.Duration, error) { return 0, errNeedsLinux }
func suspendProcess(*os.Process) error     { return errNeedsLinux }
func resumeProcess(*os.Process) error      { return errNeedsLinux }
