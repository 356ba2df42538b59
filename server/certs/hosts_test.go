package certs

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/caddyserver/certmagic"
)

// The table has space only for the certificates of current routes.
func TestStoredCertificateIsUsedUntilItsRouteIsDeleted(t *testing.T) {
	const host, server = "docs.test", "https://127.0.0.1:1/dir"
	cert, key := filepath.Join(t.TempDir(), "cert"), filepath.Join(t.TempDir(), "key")
	writeNamedPair(t, cert, key, host, time.Now())
	chain, _ := os.ReadFile(cert)
	private, _ := os.ReadFile(key)
	issuer, hosts := (&certmagic.ACMEIssuer{CA: server}).IssuerKey(), map[string]uint64{host: 1}
	table := &memoryTable{records: map[string][]byte{
		certmagic.StorageKeys.SiteCert(issuer, host):       chain,
		certmagic.StorageKeys.SitePrivateKey(issuer, host): private,
		certmagic.StorageKeys.SiteMeta(issuer, host):       []byte(`{"sans":["` + host + `"]}`),
		certmagic.StorageKeys.SiteCert(issuer, host+"s"):   chain,
	}}
	a, err := NewACME(ACMEConfig{Server: server, TLSAddr: "127.0.0.1:1", Table: table, Log: discardLog, Hosts: func() map[string]uint64 { return hosts }})
	if err != nil {
		t.Fatal(err)
	}
	state, err := a.initCertmagic()
	if err != nil {
		t.Fatal(err)
	}
	defer state.cache.Stop()
	a.state.Store(state)
	set, orders := NewSet(nil, a), hostOrders{a, state, map[string]hostOrder{}}
	defer orders.stop()
	if orders.update(t.Context()); !set.Covers(host) {
		t.Fatal("the stored certificate is not in use")
	}
	hosts = nil
	if orders.update(t.Context()); set.Covers(host) || len(table.Records("certificates")) != 1 {
		t.Errorf("after the deletion, the table has %q", table.Records("certificates"))
	}
}
