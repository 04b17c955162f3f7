// etcd's Go client against three members of PD, which the tests start, kill and start again.
//
//	go test . -args --program build/bin/flotilla-pd --port-base P [--certs DIR]
package etcd

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

var (
	program  = flag.String("program", "", "the path of flotilla-pd")
	portBase = flag.Int("port-base", 26379, "the first of six ports")
	certs    = flag.String("certs", "", "a directory made by `flotilla cert`; empty: no TLS")
)

const members = 3

type cluster struct {
	*testing.T
	ctx       context.Context
	dir       string
	addresses []string
	processes [members]*exec.Cmd
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func startCluster(t *testing.T) *cluster {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	c := &cluster{T: t, ctx: ctx, dir: t.TempDir()}
	t.Cleanup(func() {
		cancel()
		for i := range c.processes {
			c.kill(i)
			if t.Failed() {
				t.Logf("member %d:\n%s", i, must(os.ReadFile(c.path(i)+".log")))
			}
		}
	})
	for i := range c.processes {
		c.addresses = append(c.addresses, fmt.Sprintf("127.0.0.1:%d", *portBase+i))
	}
	for i := range c.processes {
		c.start(i)
	}
	c.leader()
	return c
}

func (c *cluster) path(i int) string { return filepath.Join(c.dir, fmt.Sprint("pd", i)) }

func (c *cluster) start(i int) {
	var founders []string
	for j, address := range c.addresses {
		founders = append(founders, fmt.Sprintf("pd%d=%s", j, address))
	}
	process := exec.Command(*program, "--name", fmt.Sprint("pd", i), "--data-dir", c.path(i),
		"--listen", c.addresses[i], "--initial-cluster", strings.Join(founders, ","),
		"--status-address", fmt.Sprintf("127.0.0.1:%d", *portBase+members+i))
	if *certs != "" {
		process.Args = append(process.Args, "--security.ca", *certs+"/ca.pem",
			"--security.cert", *certs+"/pd.pem", "--security.key", *certs+"/pd-key.pem")
	}
	log := must(os.OpenFile(c.path(i)+".log", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600))
	defer log.Close()
	process.Stdout, process.Stderr = log, log
	// A test that panics runs no cleanup of its other goroutines.
	process.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := process.Start(); err != nil {
		c.Fatal(err)
	}
	c.processes[i] = process
}

func (c *cluster) kill(i int) {
	if process := c.processes[i]; process != nil {
		_ = process.Process.Kill()
		_ = process.Wait()
		c.processes[i] = nil
	}
}

// A client with this role's certificate, if the cluster has TLS.
func (c *cluster) connectAs(role string, addresses ...string) *clientv3.Client {
	config := clientv3.Config{Endpoints: addresses, Context: c.ctx, Logger: zap.NewNop()}
	if *certs != "" {
		files := transport.TLSInfo{TrustedCAFile: *certs + "/ca.pem",
			CertFile: *certs + "/" + role + ".pem", KeyFile: *certs + "/" + role + "-key.pem"}
		config.TLS = must(files.ClientConfig())
	}
	client := must(clientv3.New(config))
	c.Cleanup(func() { client.Close() })
	return client
}

func (c *cluster) connect(addresses ...string) *clientv3.Client {
	return c.connectAs("admin", addresses...)
}

func (c *cluster) await(what string, condition func() bool) {
	c.Helper()
	for !condition() {
		select {
		case <-c.ctx.Done():
			c.Fatal("timed out: ", what)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// Waits until all running members name the same running leader, and returns its number.
func (c *cluster) leader() int {
	client := c.connect(c.addresses...)
	defer client.Close()
	found := -1
	c.await("the members agree on a leader", func() bool {
		found = -1
		named := map[uint64]bool{}
		for i, process := range c.processes {
			if process == nil {
				continue
			}
			ctx, cancel := context.WithTimeout(c.ctx, time.Second)
			status, err := client.Status(ctx, c.addresses[i])
			cancel()
			if err != nil {
				return false
			}
			named[status.Leader] = true
			if status.Leader == status.Header.MemberId {
				found = i
			}
		}
		return found >= 0 && len(named) == 1
	})
	return found
}

func (c *cluster) expect(what string, got, want any) {
	c.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		c.Fatalf("%s: got %v, want %v", what, got, want)
	}
}
