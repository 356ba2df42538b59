package api

import (
	"encoding/json"
	"maps"
	"mime"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

type loginBody struct {
	Nickname  string `json:"nickname"`
	IDToken   string `json:"idToken"`
	Nonce     string `json:"nonce"`
	Renewable bool   `json:"renewable"`
}

var problemLoginBody = problemJSON.withMessage(`The request body is neither JSON, such as {"renewable": true}, nor a form, such as ` +
	`renewable=true. If your shell changes quotes, as cmd.exe and PowerShell do, send the form.`)

// parseLoginBody parses a login body as JSON or as a form. JSON is accepted with any Content-Type, because several Hathora SDKs
// omit the header or set it wrongly. A form requires application/x-www-form-urlencoded.
func parseLoginBody(contentType string, body []byte) (loginBody, error) {
	body, err := bodyText(body)
	if len(body) == 0 {
		return loginBody{}, err
	}
	kind, _, err := mime.ParseMediaType(contentType)
	if body[0] != '{' && err == nil && kind == "application/x-www-form-urlencoded" {
		return parseLoginForm(string(body))
	}
	return parseLoginJSON(body)
}

func parseLoginJSON(body []byte) (loginBody, error) {
	var in loginBody
	if err := json.Unmarshal(body, &in); err != nil {
		return loginBody{}, problemLoginBody
	}
	return in, nil
}

// mangledField matches a form field's name that consists of a login field's name with adjacent punctuation, so that such a form can be
// rejected. Nearly any text is a valid form, so JSON, or a form within quotes, would otherwise be accepted as an unknown field.
var mangledField = regexp.MustCompile(`(?i)[^\w.\[-](nickname|idToken|nonce|renewable)|(nickname|idToken|nonce|renewable)[^\w.\]-]`)

// parseLoginForm parses a URL-encoded login body. Like the JSON parser, it ignores unknown fields and the case of names.
func parseLoginForm(body string) (loginBody, error) {
	// Accept percent-encoded JSON too, because some HTTP libraries encode any text that they post.
	if text, _ := url.QueryUnescape(body); strings.HasPrefix(text, "{") && json.Valid([]byte(text)) {
		return parseLoginJSON([]byte(text))
	}

	form, err := url.ParseQuery(body)
	if err != nil {
		return loginBody{}, problemLoginBody
	}
	fields := foldedForm{}
	for _, name := range slices.Sorted(maps.Keys(form)) {
		if mangledField.MatchString(name) {
			return loginBody{}, problemLoginBody
		}
		fields[strings.ToLower(name)] = form.Get(name)
	}

	in := loginBody{Nickname: fields.Get("nickname"), IDToken: fields.Get("idToken"), Nonce: fields.Get("nonce")}
	if _, present := fields["renewable"]; present {
		in.Renewable, err = parseFormBool(fields.Get("renewable"))
	}
	return in, err
}

// foldedForm has a form's fields under their names in lower case.
type foldedForm map[string]string

func (f foldedForm) Get(name string) string { return f[strings.ToLower(name)] }

// parseFormBool parses a form's boolean, ignoring case: true, 1, on and yes are true, and false, 0, off and no are false. Common languages
// and checkboxes send these. Any other text is an error.
func parseFormBool(text string) (bool, error) {
	switch strings.ToLower(text) {
	case "true", "1", "on", "yes":
		return true, nil
	case "false", "0", "off", "no":
		return false, nil
	}
	return false, problemLoginBody
}
