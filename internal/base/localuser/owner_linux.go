package localuser

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// The kernel keeps a closed socket for a while, and then reports root as its owner. Such a socket has no inode, so both
// lookups require one.
var errNoSocket = errors.New("the kernel lists no open socket of the client")

// ownerOf returns the user who has created the socket that is connected from client to server.
//
// Netlink finds it in constant time, but sandboxes such as our systemd unit forbid netlink. The tables in /proc take
// milliseconds to read, and can skip a socket while others close, so a miss is retried.
func ownerOf(client, server netip.AddrPort) (uint32, error) {
	const scans = 3
	uid, err := ownerByNetlink(client, server)
	for i := 0; i < scans && err != nil; i++ {
		uid, err = ownerByProc(client, server)
	}
	return uid, err
}

// socketID is struct inet_diag_sockid of sock_diag(7). Its ports are in network byte order.
type socketID struct {
	SourcePort, DestinationPort [2]byte
	Source, Destination         [16]byte
	Interface                   uint32
	Cookie                      uint64
}

// diagRequest is a netlink message with a struct inet_diag_req_v2.
type diagRequest struct {
	Header           unix.NlMsghdr
	Family, Protocol uint8
	_                [2]byte
	States           uint32
	ID               socketID
}

// diagResponse is a netlink message with a struct inet_diag_msg.
type diagResponse struct {
	Header     unix.NlMsghdr
	_          [4]byte // the family, the state and a timer
	ID         socketID
	_          [12]byte // a timer and the queues
	UID, Inode uint32
}

func newDiagRequest(client, server netip.AddrPort) *diagRequest {
	const anyState, noCookie = ^uint32(0), ^uint64(0)
	r := &diagRequest{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP, States: anyState, ID: socketID{Cookie: noCookie}}
	r.Header = unix.NlMsghdr{Len: uint32(binary.Size(r)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	if client.Addr().Is4() {
		r.Family = unix.AF_INET
	}
	binary.BigEndian.PutUint16(r.ID.SourcePort[:], client.Port())
	binary.BigEndian.PutUint16(r.ID.DestinationPort[:], server.Port())
	copy(r.ID.Source[:], client.Addr().AsSlice())
	copy(r.ID.Destination[:], server.Addr().AsSlice())
	return r
}

func ownerByNetlink(client, server netip.AddrPort) (uint32, error) {
	request := newDiagRequest(client, server)
	message, err := binary.Append(nil, binary.NativeEndian, request)
	if err != nil {
		return 0, err
	}
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return 0, err
	}
	defer unix.Close(fd) //nolint:errcheck // it holds no data
	if err := unix.Sendto(fd, message, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return 0, err
	}
	answer := make([]byte, 512)
	n, _, err := unix.Recvfrom(fd, answer, unix.MSG_DONTWAIT) // the kernel answers before Sendto returns
	if err != nil {
		return 0, err
	}
	var found diagResponse
	if _, err := binary.Decode(answer[:n], binary.NativeEndian, &found); err != nil {
		return 0, err
	}
	// If the connection is gone, the kernel describes a listener on the client's port instead.
	isConnection := found.Header.Type == unix.SOCK_DIAG_BY_FAMILY && found.ID.DestinationPort == request.ID.DestinationPort
	if !isConnection || found.Inode == 0 {
		return 0, errNoSocket
	}
	return found.UID, nil
}

// ownerByProc reads /proc/self/net, which unlike /proc/net also exists under systemd's ProcSubset=pid.
func ownerByProc(client, server netip.AddrPort) (uint32, error) {
	if client.Addr().Is4() {
		uid, err := scanTable("/proc/self/net/tcp", client, server)
		if !errors.Is(err, errNoSocket) {
			return uid, err
		}
	}
	// Some clients, such as Java's, reach an IPv4 address through an IPv6 socket.
	uid, err := scanTable("/proc/self/net/tcp6", asIPv6(client), asIPv6(server))
	if errors.Is(err, fs.ErrNotExist) { // the kernel has no IPv6
		return 0, errNoSocket
	}
	return uid, err
}

func asIPv6(a netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom16(a.Addr().As16()), a.Port())
}

func scanTable(path string, client, server netip.AddrPort) (uint32, error) {
	const uidField, inodeField = 7, 9
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close() //nolint:errcheck // it was only read
	wanted := ": " + tableAddress(client) + " " + tableAddress(server) + " "
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		if !strings.Contains(lines.Text(), wanted) {
			continue
		}
		if fields := strings.Fields(lines.Text()); len(fields) > inodeField && fields[inodeField] != "0" {
			uid, err := strconv.ParseUint(fields[uidField], 10, 32)
			return uint32(uid), err
		}
	}
	if err := lines.Err(); err != nil {
		return 0, err
	}
	return 0, errNoSocket
}

// tableAddress writes an address as /proc does: in words of 32 bits, each in the machine's byte order.
func tableAddress(a netip.AddrPort) string {
	var text []byte
	for word := range slices.Chunk(a.Addr().AsSlice(), 4) {
		text = fmt.Appendf(text, "%08X", binary.NativeEndian.Uint32(word))
	}
	return fmt.Sprintf("%s:%04X", text, a.Port())
}
