//go:build !linux

package localuser

import (
	"errors"
	"net/netip"
)

func ownerOf(_, _ netip.AddrPort) (uint32, error) { return 0, errors.ErrUnsupported }
