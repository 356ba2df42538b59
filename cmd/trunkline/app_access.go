package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/trunkline-edge/trunkline/admin"
)

// appSecretFlag lets an app's developer run a command without the admin token.
type appSecretFlag struct {
	AppSecretFile string `help:"File (mode 0600) with an app's secret or a share link. It selects the app, and replaces the admin token." placeholder:"FILE"`
}

func (f *appSecretFlag) appSecretFile() string { return f.AppSecretFile }

// useAppSecret makes all clients authenticate with the secret in file. It returns a reachable client and the secret's app.
func useAppSecret(ctx context.Context, w *cli, clients []*admin.Client, path string) (*admin.Client, appID, error) {
	file, err := readSecretFile("--app-secret-file", path)
	if err != nil {
		return nil, "", err
	}
	secret := file.appBearer(ctx, w, clients)
	if _, token, isLink := strings.Cut(secret, "/#share="); isLink {
		secret = token
	}
	authenticate(clients, secret)
	client := firstReachable(ctx, clients)
	viewer, err := client.Viewer(ctx)
	failure, _ := errors.AsType[*admin.Failure](err)
	switch {
	case err != nil && (failure == nil || failure.Status != http.StatusUnauthorized):
		return nil, "", err
	case viewer.Role != admin.RoleApp || len(viewer.Apps) != 1: // a node without an admin token ignores an unknown secret
		return nil, "", fmt.Errorf("%w, or a share link that has not ended", file.errNoApp())
	}
	return client, viewer.Apps[0].ID, nil
}
