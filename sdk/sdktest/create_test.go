package sdktest_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/sdktest"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestCreatorLearnsOnlyTheReasonOfACloseError(t *testing.T) {
	handlers := sdk.Handlers{NewRoom: func(_ *sdk.Room, _ string, data []byte) error {
		if len(data) == 0 {
			return errors.New("private text")
		}
		return &sdk.CloseError{Code: 4600, Reason: "Unknown map"}
	}}
	cfg := sdktest.Config{Handlers: func(sdk.FetchConfig) sdk.Handlers { return handlers }, AllowFailures: true}
	access := sdktest.StartWith(t, cfg).Access
	api := sdk.API{URL: access.URL, App: wire.AppIDOf(string(access.Secret)).String()}
	for data, status := range map[string]int{"": http.StatusServiceUnavailable, "moon": http.StatusForbidden} {
		_, err := api.Create(t.Context(), string(access.Secret), []byte(data))
		got, ok := errors.AsType[*sdk.APIError](err)
		if !ok || got.Status != status || got.Code != "create_refused" {
			t.Fatalf("data %q: got %v", data, err)
		}
		if strings.Contains(got.Message, "private") || (got.Message == "Unknown map.") != (data != "") {
			t.Errorf("data %q: the message is %q", data, got.Message)
		}
	}
}
