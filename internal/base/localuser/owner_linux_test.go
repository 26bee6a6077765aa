package localuser

import (
	"net"
	"net/netip"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

var lookups = map[string]func(client, server netip.AddrPort) (uint32, error){"netlink": ownerByNetlink, "proc": ownerByProc}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// connect connects a socket of a family to a new listener. The socket belongs to a user, who need not be the caller.
func connect(t *testing.T, listen string, family, uid int) (socket *os.File, client, server netip.AddrPort) {
	t.Helper()
	fd, err := unix.Socket(family, unix.SOCK_STREAM, 0)
	if err != nil {
		t.Skip("the machine lacks the address family:", err)
	}
	socket = os.NewFile(uintptr(fd), "client")
	t.Cleanup(func() { _ = socket.Close() })
	l, err := net.Listen("tcp", listen)
	if err != nil {
		t.Skip("the machine lacks the address:", err)
	}
	defer l.Close()
	server = netip.MustParseAddrPort(l.Addr().String())
	var to unix.Sockaddr = &unix.SockaddrInet6{Addr: server.Addr().As16(), Port: int(server.Port())}
	if family == unix.AF_INET {
		to = &unix.SockaddrInet4{Addr: server.Addr().As4(), Port: int(server.Port())}
	}
	check(t, unix.Fchown(fd, uid, -1))
	check(t, unix.Connect(fd, to))
	accepted, err := l.Accept()
	check(t, err)
	t.Cleanup(func() { _ = accepted.Close() })
	return socket, netip.MustParseAddrPort(accepted.RemoteAddr().String()), server
}

func TestBothLookupsFindTheOwnerOfAnOpenSocket(t *testing.T) {
	uid := os.Geteuid()
	if uid == 0 {
		uid = 4321 // differs from the owner of the server's socket
	}
	for name, c := range map[string]struct {
		listen string
		family int
	}{"IPv4": {"127.0.0.1:0", unix.AF_INET}, "IPv6": {"[::1]:0", unix.AF_INET6}, "mapped": {"127.0.0.1:0", unix.AF_INET6}} {
		t.Run(name, func(t *testing.T) {
			socket, client, server := connect(t, c.listen, c.family, uid)
			for by, lookUp := range lookups {
				if got, err := lookUp(client, server); err != nil || int(got) != uid {
					t.Errorf("%s: got user %d and %v, want %d", by, got, err, uid)
				}
			}
			if err := Check(client, server); (err == nil) != (uid == os.Geteuid()) {
				t.Errorf("user %d: %v", uid, err)
			}
			check(t, socket.Close())
			for by, lookUp := range lookups {
				if got, err := lookUp(client, server); err == nil {
					t.Errorf("%s: a closed socket belongs to user %d", by, got)
				}
			}
		})
	}
}

func TestAListenerIsNotTakenForAClient(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer l.Close()
	address := netip.MustParseAddrPort(l.Addr().String())
	if Check(address, address) == nil {
		t.Error("a connection that does not exist is admitted")
	}
}
