package api

import (
	"net/http"

	"github.com/trunkline-edge/trunkline/auth"
)

// handleJWKS serves the public keys that verify tokens.
func (a *API) handleJWKS(w http.ResponseWriter, _ *http.Request) error {
	w.Header().Set("Cache-Control", "public, max-age=60")
	writeRaw(w, http.StatusOK, auth.JWKS(a.deps.Keys()))
	return nil
}

func (a *API) handleLivez(w http.ResponseWriter, _ *http.Request) error {
	writeRaw(w, http.StatusOK, []byte(`{"status":"ok"}`))
	return nil
}

func (a *API) handleReadyz(w http.ResponseWriter, r *http.Request) error {
	if err := a.deps.Ready(); err != nil {
		return problemNotReady.withMessage("The node is not ready: %s.", truncateForLog(err.Error()))
	}
	return a.handleLivez(w, r)
}

// handlePing lists one node per region, so that clients can measure which region is nearest.
func (a *API) handlePing(w http.ResponseWriter, r *http.Request) error {
	type region struct {
		Region string `json:"region"`
		Host   string `json:"host"`
		Port   int    `json:"port"`
		// Path is absent if neither this node nor the region has a known prefix. Clients then keep the prefix of their request.
		Path *string `json:"path,omitempty"`
	}
	out := []region{}
	for _, known := range a.deps.Regions() {
		own, err := a.publicEndpoint(r)
		if err != nil {
			return err
		}
		at := own
		if known.URL != "" {
			if at, err = parsePublicURL(known.URL); err != nil {
				continue // another node advertised an invalid URL
			}
		}
		next := region{Region: known.Name, Host: at.host, Port: at.port}
		if at.path != "" || own.path != "" {
			next.Path = &at.path
		}
		out = append(out, next)
	}
	writeJSON(w, http.StatusOK, out)
	return nil
}

// handleMissingUpgrade rejects a plain HTTP request to a WebSocket endpoint.
func (a *API) handleMissingUpgrade(w http.ResponseWriter, r *http.Request) error {
	if r.PathValue("segment") == "registerApp" {
		w.Header().Set("Allow", http.MethodPost)
		return problemMethod
	}
	return problemUpgrade
}
