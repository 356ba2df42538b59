package hathora

import (
	"errors"
	"strings"
	"testing"
)

func TestDeepJSONIsRefused(t *testing.T) {
	nested := func(depth int) string {
		return `{"appSecret":"]}","token":"t","x":` + strings.Repeat(`[`, depth-1) + strings.Repeat(`]`, depth-1) + "}"
	}
	if _, err := ParseRegistration([]byte(nested(maxDepth))); err != nil {
		t.Errorf("%d levels: %v", maxDepth, err)
	}
	if _, err := ParseConnect([]byte(nested(maxDepth))); err != nil {
		t.Errorf("%d levels: %v", maxDepth, err)
	}
	if _, err := ParseRegistration([]byte(nested(maxDepth + 1))); !errors.Is(err, ErrRegistration) {
		t.Errorf("%d levels: %v", maxDepth+1, err)
	}
	if _, err := ParseConnect([]byte(nested(maxDepth + 1))); !errors.Is(err, ErrFirstMessage) {
		t.Errorf("%d levels: %v", maxDepth+1, err)
	}
}
