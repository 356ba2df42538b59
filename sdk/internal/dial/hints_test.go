package dial

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"strings"
	"testing"
)

func TestOnlyTheDevCALeadsToTrunklineDev(t *testing.T) {
	for issuer, advisesDev := range map[string]bool{"Trunkline dev": true, "Example Inc": false} {
		got := AddCertHint(x509.UnknownAuthorityError{Cert: &x509.Certificate{Issuer: pkix.Name{CommonName: issuer}}}).Error()
		if !strings.Contains(got, "RootCAs") || strings.Contains(got, "trunkline dev") != advisesDev {
			t.Errorf("%s: %s", issuer, got)
		}
	}
	if got := PortHint("wss://edge.example.com"); !SuggestsWrongPort(io.EOF) || !strings.Contains(got, "check the port") || strings.Contains(got, "trunkline dev") {
		t.Error(got)
	}
}
