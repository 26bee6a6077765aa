// Package localuser finds out which user of this machine has opened a TCP connection over loopback.
package localuser

import (
	"fmt"
	"net/netip"
	"os"
	"runtime"
)

// Check returns an error unless the client of a connection runs as root or as the user of this process. Only Linux can
// identify the client, so Check returns nil on other systems.
func Check(client, server netip.AddrPort) error {
	if runtime.GOOS != "linux" {
		return nil
	}
	uid, err := ownerOf(plain(client), plain(server))
	if err != nil {
		return fmt.Errorf("without a token, only root and the pipeline's user are served, and the client's user is unknown: %w", err)
	}
	if uid != 0 && int(uid) != os.Geteuid() {
		return fmt.Errorf("without a token, only root and the pipeline's user are served, and the client runs as user %d", uid)
	}
	return nil
}

// plain removes the zone of an address, and converts an IPv4-mapped one to IPv4.
func plain(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port())
}
