// Clients whose certificates name users. The session is "shop", which owns the keys that begin with
// --prefix. "ada" may read them, and nobody has any other key.

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tikv/client-go/v2/config"
)

// Clients that connect from now on present this user's certificate.
func actAs(certs, user string) {
	config.UpdateGlobal(func(c *config.Config) {
		c.Security = config.NewSecurity(filepath.Join(certs, "ca.pem"), filepath.Join(certs, user+".pem"),
			filepath.Join(certs, user+"-key.pem"), nil)
	})
}

// The same keys through another user's client, which the caller closes.
func (s *session) as(user string) *session {
	actAs(s.certs, user)
	other := *s
	other.client = must(connect(s.pd, s.version))
	ok(other.client.GetOracle().SetLowResolutionTimestampUpdateInterval(100 * time.Millisecond))
	return &other
}

// An outage would be retried for 20 s or more, and would end with another text.
func (s *session) expectDenied(text string, call func() error) {
	err := call()
	that(err != nil && strings.Contains(err.Error(), text), "%v instead of %q", err, text)
}

func checkForeignKeys(s *session) {
	const lacks = "user shop lacks the right "
	for _, prefix := range []string{"\x01before/", "~after/"} {
		foreign := *s
		foreign.prefix = prefix
		key := foreign.key("k")
		s.expectDenied(lacks+"read", func() error {
			_, err := s.client.GetSnapshot(s.now()).Get(s.ctx, key)
			return err
		})
		s.expectDenied(lacks+"read", func() error {
			_, err := s.client.GetSnapshot(s.now()).BatchGet(s.ctx, [][]byte{s.key("k"), key})
			return err
		})
		s.expectDenied(lacks+"read", func() error {
			_, err := s.client.GetSnapshot(s.now()).Iter(key, foreign.end())
			return err
		})
		s.expectDenied(lacks+"write", func() error {
			_, err := foreign.beginPessimistic(twoPC).lock(100, "k")
			return err
		})
		for _, protocol := range protocols {
			both := s.begin(protocol).set("k", "half")
			ok(both.Set(key, []byte("half")))
			s.expectDenied(lacks+"write", func() error { return both.Commit(s.ctx) })
			s.expect("k", "")
		}
	}
}

func checkReader(s *session) {
	s.split("m")
	s.put("a", "old", "z", "old")
	ada := s.as("ada")
	defer ada.client.Close()
	s.expectDenied("user ada lacks the right write", func() error {
		return ada.begin(onePC).set("a", "hers").Commit(s.ctx)
	})

	committed := s.begin(twoPC).set("a", "new", "z", "new").committer(longTTL)
	ok(committed.PrewriteAllMutations(s.ctx))
	ok(s.commitPrimary(committed))
	ada.expect("z", "new", "a", "new")

	live := s.begin(twoPC).set("b", "later", "y", "later").committer(longTTL)
	ok(live.PrewriteAllMutations(s.ctx))
	ada.expect("y", "", "b", "")
	ok(s.commitPrimary(live))
	ada.expect("y", "later", "b", "later")

	abandoned := s.begin(twoPC).set("c", "lost", "x", "lost").committer(shortTTL)
	ok(abandoned.PrewriteAllMutations(s.ctx))
	s.await("the reader's reads have removed the locks", func() bool {
		ada.expect("x", "", "c", "", "y", "later", "z", "new")
		return len(s.locks()) == 0
	})

	async := s.begin(asyncCommit).set("d", "new", "w", "new").committer(shortTTL)
	async.SetUseAsyncCommit()
	ok(async.PrewriteAllMutations(s.ctx))
	ada.expect("w", "new", "d", "new")
}

// The environment has the administrator's certificate, next to the authority's key.
func checkRotation(s *session) {
	old := filepath.Join(s.certs, "old.pem")
	ok(os.WriteFile(old, must(os.ReadFile(filepath.Join(s.certs, "shop.pem"))), 0o600))
	var isRevoked atomic.Bool
	wait := background(func() {
		defer isRevoked.Store(true)
		authority := filepath.Dir(os.Getenv("FLOTILLA_CA"))
		ok(exec.Command(s.flotilla, "--pd", s.pd[0], "cert", "--dir", authority, "--user", "shop", "--out", s.certs).Run())
		ok(exec.Command(s.flotilla, "--pd", s.pd[0], "revoke", "--cert", old).Run())
	})
	for round, left := 0, 20; left > 0; round++ {
		s.put("k", fmt.Sprint(round))
		s.expect("k", fmt.Sprint(round))
		if isRevoked.Load() {
			left--
		}
	}
	wait()
}
