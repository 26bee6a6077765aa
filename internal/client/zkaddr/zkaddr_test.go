package zkaddr

import (
	"slices"
	"strings"
	"testing"
)

func TestConnectStrings(t *testing.T) {
	for _, tc := range []struct{ lists, setting, want string }{ // | separates the elements of a list
		{"a:2181", "", "a:2181 at "},
		{"a:2181, b:2181,|[::1]:65535", "/", "a:2181 b:2181 [::1]:65535 at "},
		{"a:2181,b:2181/prod/zk", "", "a:2181 b:2181 at /prod/zk"},
		{"a:2181/prod|b:2181/prod", "/prod", "a:2181 b:2181 at /prod"},
		{"a:2181/", "/prod", "a:2181 at /prod"},
		{"a:2181/x,b:2181/y", "", "two different chroots are set, /x and /y"},
		{"a:2181/x", "/y", "two different chroots are set, /y and /x"},
		{"a:2181,a:2181/x", "", "a:2181 is listed twice"},
		{"a:65536", "", `the port of "a:65536" is not a number from 1 to 65535`},
		{"a:0", "", `the port of "a:0" is not a number from 1 to 65535`},
		{"a:-1/x", "", `the port of "a:-1" is not a number from 1 to 65535`},
		{"a:21b1", "", `the port of "a:21b1" is not a number from 1 to 65535`},
		{"a/x", "", `"a" is not host:port`},
		{"a b:2181", "", `"a b:2181" is not host:port`},
		{"a:2181;b:2181", "", `"a:2181;b:2181" is not host:port`},
		{"zk://a:2181", "", `"zk://a:2181" is not host:port, but a URL`},
		{" , ", "", "none is given"},
	} {
		servers, chroot, err := Parse(strings.Split(tc.lists, "|"), tc.setting)
		got := strings.Join(servers, " ") + " at " + chroot
		if err != nil {
			got = err.Error()
		}
		if got != tc.want {
			t.Errorf("%q with chroot %q: got %q, want %q", tc.lists, tc.setting, got, tc.want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("a:2181,b:2181/prod")
	f.Add("[::1]:1/a/b, c:99999")
	f.Fuzz(func(t *testing.T, list string) {
		servers, chroot, err := Parse([]string{list}, "")
		if err != nil {
			return
		}
		again, root, err := Parse(servers, chroot)
		if err != nil || !slices.Equal(again, servers) || root != chroot {
			t.Errorf("%q gives %q at %q, which gives %q at %q, %v", list, servers, chroot, again, root, err)
		}
	})
}
