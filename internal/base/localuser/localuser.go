// Package localuser finds out which user of this machine has opened a TCP connection over loopback.
package localuser

import (
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
)

// unmappedUser returns the ID that Linux reports for every user outside the user namespace of this process.
var unmappedUser = sync.OnceValue(func() int {
	const nobody = 65534
	text, _ := os.ReadFile("/proc/sys/kernel/overflowuid") // sandboxes hide it, and nearly all machines have the default
	if uid, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
		return uid
	}
	return nobody
})

// CanIdentify reports whether Check can distinguish the user of this process from others. That needs Linux, and another
// ID than that of unmapped users.
func CanIdentify() bool { return runtime.GOOS == "linux" && os.Geteuid() != unmappedUser() }

// Check returns an error unless the client of a connection is known to run as root or as the user of this process.
func Check(client, server netip.AddrPort) error {
	uid, err := ownerOf(plain(client), plain(server))
	if err != nil {
		return fmt.Errorf("without a token, only root and the pipeline's user are served, and the client's user is unknown: %w", err)
	}
	isOurs := int(uid) == os.Geteuid() && CanIdentify()
	if uid != 0 && !isOurs {
		return fmt.Errorf("without a token, only root and the pipeline's user are served, and the client runs as user %d", uid)
	}
	return nil
}

// plain removes the zone of an address, and converts an IPv4-mapped one to IPv4.
func plain(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port())
}
