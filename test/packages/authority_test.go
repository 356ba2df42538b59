//go:build e2e

package packages

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"log"
	"net"
	"net/http"
	"os"
	"testing"

	"github.com/letsencrypt/pebble/v2/ca"
	"github.com/letsencrypt/pebble/v2/db"
	"github.com/letsencrypt/pebble/v2/va"
	"github.com/letsencrypt/pebble/v2/wfe"

	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// authority is Pebble at https://ADDRESS/acme. It is a role, because it must reach a server from outside to validate it.
type authority struct{ Address, Resolver, CertFile, KeyFile string }

// trust is what a client needs to accept the authority's certificates.
type trust struct {
	roots      *x509.CertPool
	rootPEM    string
	issuerHash string // of the intermediate's public key, for Chromium
}

// startAuthority returns when the authority listens. certFile is the certificate of its API.
func startAuthority(t *testing.T, outside *faultnet.Host, address, resolver string) (certFile string, issued trust) {
	certFile, keyFile, err := harness.WriteCertificate(t.TempDir(), address)
	harness.Check(t, err)
	var events eventlog.Log[harness.Event]
	harness.StartRole(t, outside, "pebble", &authority{address, resolver, certFile, keyFile}, events.Add)
	started := harness.WaitNext(t, "Pebble", &events)
	issued = trust{x509.NewCertPool(), started.Text, started.Key}
	issued.roots.AppendCertsFromPEM([]byte(started.Text))
	return certFile, issued
}

func (a *authority) Run() error {
	os.Setenv("PEBBLE_VA_NOSLEEP", "1")
	os.Setenv("PEBBLE_WFE_NONCEREJECT", "0")
	api, err := net.Listen("tcp", a.Address+":443")
	if err != nil {
		return err
	}
	logger, store := log.Default(), db.NewMemoryStore()
	issuer := ca.New(logger, store, "", "ecdsa", 0, 1, map[string]ca.Profile{"default": {ValidityPeriod: 90 * 24 * 3600}})
	front := wfe.New(logger, store, va.New(logger, 80, 443, false, a.Resolver, store), issuer, nil, false, false, 1, 1)
	mux := http.NewServeMux()
	mux.Handle("/", front.Handler())
	mux.Handle("/acme", http.RedirectHandler(wfe.DirectoryPath, http.StatusFound))
	hash := sha256.Sum256(issuer.GetIntermediateCert(0).Cert.RawSubjectPublicKeyInfo)
	root := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.GetRootCert(0).DER})
	harness.Emit(harness.Event{Key: base64.StdEncoding.EncodeToString(hash[:]), Text: string(root)})
	return http.ServeTLS(api, mux, a.CertFile, a.KeyFile)
}
