package sdktest_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/sdktest"
	"github.com/trunkline-edge/trunkline/wire"
)

func TestCreatorLearnsNoTextOfAHandlersError(t *testing.T) {
	handlers := sdk.Handlers{NewRoom: func(_ *sdk.Room, _ string, data []byte) error {
		if len(data) == 0 {
			return errors.New("private text")
		}
		return &sdk.CloseError{Code: 4600, Reason: "private reason"}
	}}
	cfg := sdktest.Config{Handlers: func(sdk.FetchConfig) sdk.Handlers { return handlers }, AllowFailures: true, Timeout: time.Minute}
	access := sdktest.StartWith(t, cfg).Access
	api := sdk.API{URL: access.URL, App: wire.AppIDOf(string(access.Secret)).String()}
	for _, data := range []string{"", "moon"} {
		_, err := api.Create(t.Context(), string(access.Secret), []byte(data))
		got, ok := errors.AsType[*sdk.APIError](err)
		if !ok || got.Status != http.StatusServiceUnavailable || got.Code != "create_refused" {
			t.Fatalf("data %q: got %v", data, err)
		}
		if strings.Contains(got.Message, "private") || !strings.Contains(got.Message, "has not accepted the room") {
			t.Errorf("data %q: the message is %q", data, got.Message)
		}
	}
}
