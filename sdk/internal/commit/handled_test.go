package commit

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestHandledListKeepsLiveClientsAndIsBounded(t *testing.T) {
	live := ClientKey{User: "live"}
	var handled handledMessages
	handled.add(live, 1)
	for i := range 2 * MaxEndedSessions {
		handled.add(ClientKey{User: fmt.Sprint(i)}, 1)
	}
	list := handled.list(func() map[ClientKey]bool { return map[ClientKey]bool{live: true} })
	users := []string{list[0].User, list[1].User}
	if len(list) != MaxEndedSessions+1 || !slices.Equal(users, []string{"live", "4096"}) {
		t.Errorf("the list has %d clients, and begins with %s", len(list), strings.Join(users, ", "))
	}
}
