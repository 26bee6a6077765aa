// Package zkaddr parses ZooKeeper connect strings. It does not link a ZooKeeper client.
package zkaddr

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// Syntax is the remedy for an error of Parse.
const Syntax = "write host:port for each server, as in zk1:2181,zk2:2181 or zk1:2181,zk2:2181/chroot"

// Parse splits connect strings of the form host:port,host:port/chroot into servers and a chroot. setting is a chroot
// that was configured separately, or empty. All chroots that are named must be equal. The root is returned as "". The
// caller validates the chroot's path.
func Parse(lists []string, setting string) (servers []string, chroot string, err error) {
	if setting != "/" {
		chroot = setting
	}
	for s := range strings.SplitSeq(strings.Join(lists, ","), ",") {
		s = strings.TrimSpace(s)
		if s == "" {
			continue
		}
		if strings.Contains(s, "://") {
			return nil, "", fmt.Errorf("%q is not host:port, but a URL", s)
		}
		server, path, _ := strings.Cut(s, "/")
		if err := Check(server); err != nil {
			return nil, "", err
		}
		if slices.Contains(servers, server) {
			return nil, "", fmt.Errorf("%s is listed twice", server)
		}
		servers = append(servers, server)
		if path == "" {
			continue
		}
		if chroot != "" && chroot != "/"+path {
			return nil, "", fmt.Errorf("two different chroots are set, %s and /%s", chroot, path)
		}
		chroot = "/" + path
	}
	if len(servers) == 0 {
		return nil, "", errors.New("none is given")
	}
	return servers, chroot, nil
}

// Check returns an error unless server is host:port with a port from 1 to 65535.
func Check(server string) error {
	host, port, err := net.SplitHostPort(server)
	if err != nil || host == "" || port == "" || strings.ContainsFunc(host, unicode.IsSpace) {
		return fmt.Errorf("%q is not host:port", server)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("the port of %q is not a number from 1 to 65535", server)
	}
	return nil
}
