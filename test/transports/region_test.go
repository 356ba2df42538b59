//go:build e2e

package transports

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
)

// nameRegions gives each player a room of its own, whose home is a region with the player's name.
func nameRegions(_ *testing.T, b *backend) { b.namesRegions = true }

func checkNamedRegion(ctx context.Context, p *player) error {
	if err := p.roundTrip(ctx, "hello"); err != nil || p.transport == "udp" { // C and Godot cannot name a region
		return err
	}
	page, err := p.backend.layout.clients[0].AdminAPI().Rooms(ctx, p.backend.app.ID, "", admin.MaxPage)
	if err != nil {
		return err
	}
	for _, room := range page.Rooms {
		if room.Home.Region == strings.ToLower(p.user) {
			return nil
		}
	}
	return fmt.Errorf("no room has the home %s", p.user)
}
