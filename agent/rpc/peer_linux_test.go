package rpc

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"serf/agent/auth"
	"serf/sim/testutil"
)

const otherUser = 54321

// giveTo makes the kernel report uid as the owner of a TCP socket.
func giveTo(t *testing.T, nc net.Conn, uid int) {
	t.Helper()
	f, err := nc.(*net.TCPConn).File()
	testutil.Require(t, err)
	defer f.Close()
	testutil.NeedFeature(t, "the right to change owners", f.Chown(uid, uid))
	if !revealsUsers(listenLoopback(t).Addr()) {
		testutil.NeedFeature(t, "sock_diag", errors.ErrUnsupported)
	}
}

func listenLoopback(t *testing.T) net.Listener {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Require(t, err)
	t.Cleanup(func() { _ = ln.Close() })
	return ln
}

func TestOtherUsersGetKeysOnlyIfThatIsConfigured(t *testing.T) {
	for name, tt := range map[string]struct {
		cfg      ServerConfig
		isDenied bool
	}{
		"default":  {ServerConfig{}, true},
		"operator": {ServerConfig{OtherUsers: auth.Operator}, false},
		"token":    {ServerConfig{AuthKey: "secret"}, false},
	} {
		_, addr := startServer(t, &fakeBackend{}, tt.cfg)
		c := dialClient(t, addr, tt.cfg.AuthKey)
		giveTo(t, c.net, otherUser)
		_, err := c.ListKeys(t.Context())
		testutil.Want(t, name+": denied", err != nil && strings.HasPrefix(err.Error(), "Permission denied"), tt.isDenied)
		testutil.Require(t, c.ForceLeave(t.Context(), "other", false))
	}
}

func TestServerOfAnotherUserIsRejected(t *testing.T) {
	ln := listenLoopback(t)
	client, err := net.Dial("tcp", ln.Addr().String())
	testutil.Require(t, err)
	defer client.Close()
	server, err := ln.Accept()
	testutil.Require(t, err)
	testutil.Require(t, checkOwner(client))
	giveTo(t, server, otherUser)
	if err := checkOwner(client); err == nil {
		t.Error("the server of another user is accepted")
	}
	_ = server.Close()
	testutil.Want(t, "a closed server", checkOwner(client), ErrClosed)
}

func TestServerThatIsBoundToAnInterfaceIsChecked(t *testing.T) {
	listen := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			testutil.NeedFeature(t, "SO_BINDTODEVICE", syscall.BindToDevice(int(fd), "lo"))
		})
	}}
	ln, err := listen.Listen(t.Context(), "tcp", "127.0.0.1:0")
	testutil.Require(t, err)
	defer ln.Close()
	client, err := net.Dial("tcp", ln.Addr().String())
	testutil.Require(t, err)
	defer client.Close()
	server, err := ln.Accept()
	testutil.Require(t, err)
	defer server.Close()
	giveTo(t, server, otherUser)
	testutil.Want(t, "rejected", errors.Is(checkOwner(client), ErrOtherUser), true)
}

func TestUsersThatMayRunTheAgent(t *testing.T) {
	t.Setenv("SUDO_UID", "1001")
	installed := t.TempDir()
	testutil.NeedFeature(t, "the right to change owners", os.Chown(installed, 104, 104))
	for uid, want := range map[int][2]bool{
		0: {true, true}, 1001: {true, true}, 104: {true, true}, 33: {false, true}, 65532: {false, true}, otherUser: {}, 100000: {},
	} {
		got := [2]bool{mayRunAgent(uid, installed), mayRunAgent(uid, filepath.Join(installed, "missing"))}
		if got != want {
			t.Errorf("user %d with and without the service: got %v, want %v", uid, got, want)
		}
	}
}
