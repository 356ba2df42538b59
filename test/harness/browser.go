package harness

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Browser is a headless Chromium that a test controls over the DevTools protocol. Unlike [Page], it opens any URL, including
// pages whose content security policy forbids frames and injected scripts.
type Browser struct {
	commands *os.File
	messages eventlog.Log[devToolsMessage]
	lastID   atomic.Int64
}

// devToolsMessage is the response to the command with the same ID, or an event if ID is 0.
type devToolsMessage struct {
	ID                    int64
	SessionID, Method     string
	Params, Result, Error json.RawMessage
}

// Params holds the parameters of a DevTools command.
type Params map[string]any

// StartBrowser starts Chromium, which runs until the test ends. The browser accepts every confirmation dialog.
func StartBrowser(t testing.TB) *Browser { return StartBrowserOn(t, nil) }

// StartBrowserOn is like StartBrowser, on a host of a simulated network and with further flags.
func StartBrowserOn(t testing.TB, host *faultnet.Host, flags ...string) *Browser {
	t.Helper()
	testenv.NeedTools(t, "chromium")
	browserInput, commands, err := os.Pipe()
	Check(t, err)
	defer browserInput.Close()
	messages, browserOutput, err := os.Pipe()
	Check(t, err)
	defer browserOutput.Close()
	cmd := chromiumCommand(t, host, "chromium", append(flags, "--remote-debugging-pipe", "about:blank")...)
	cmd.ExtraFiles = []*os.File{browserInput, browserOutput}
	Start(t, "chromium", cmd, nil)
	b := &Browser{commands: commands}
	Go(t, func(context.Context) { b.messages.Close(b.readMessages(bufio.NewReader(messages))) })
	t.Cleanup(func() {
		commands.Close()
		messages.Close()
	})
	return b
}

func (b *Browser) readMessages(r *bufio.Reader) error {
	for {
		data, err := r.ReadBytes(0)
		if err != nil {
			return fmt.Errorf("read from Chromium: %w", err)
		}
		var message devToolsMessage
		if err := json.Unmarshal(data[:len(data)-1], &message); err != nil {
			return fmt.Errorf("decode DevTools message: %w", err)
		}
		b.messages.Add(message)
		if message.Method == "Page.javascriptDialogOpening" {
			if _, err := b.send(message.SessionID, "Page.handleJavaScriptDialog", Params{"accept": true}); err != nil {
				return err
			}
		}
	}
}

func (b *Browser) send(session, method string, params Params) (id int64, err error) {
	id = b.lastID.Add(1)
	data, err := json.Marshal(Params{"id": id, "sessionId": session, "method": method, "params": params})
	if err == nil {
		_, err = b.commands.Write(append(data, 0))
	}
	return id, err
}

// Tab is one page of a Browser. Its methods fail the test on an error.
type Tab struct {
	AllowFailedRequests bool
	AllowHints          bool   // whether console.debug, console.info and console.log pass, which development builds call
	AllowWarnings       bool   // whether console.warn passes
	ExpectedWarning     string // a console.warn that begins with this text passes

	t       testing.TB
	browser *Browser
	session string
	profile string // the browser context of a private window
}

// OpenWindow loads url in a new window, and closes the window when the test ends. The test fails if the page logs an error.
func (b *Browser) OpenWindow(t testing.TB, url string) *Tab {
	return b.open(t, url, Params{"newWindow": true})
}

// OpenPrivateWindow is like OpenWindow, but the window shares no storage with any other.
func (b *Browser) OpenPrivateWindow(t testing.TB, url string) *Tab {
	var created struct{ BrowserContextID string }
	(&Tab{t: t, browser: b}).Call("Target.createBrowserContext", Params{}, &created)
	return b.openInProfile(t, url, created.BrowserContextID)
}

// OpenSibling opens another private window, which shares its cookies and storage with the private window of tab.
func (tab *Tab) OpenSibling(url string) *Tab {
	return tab.browser.openInProfile(tab.t, url, tab.profile)
}

func (b *Browser) openInProfile(t testing.TB, url, profile string) *Tab {
	tab := b.open(t, url, Params{"newWindow": true, "browserContextId": profile})
	tab.profile = profile
	return tab
}

// OpenTab is like OpenWindow, but uses the latest window, whose other tabs become hidden.
func (b *Browser) OpenTab(t testing.TB, url string) *Tab {
	return b.open(t, url, Params{"newWindow": false})
}

func (b *Browser) open(t testing.TB, url string, target Params) *Tab {
	t.Helper()
	tab := &Tab{t: t, browser: b}
	var ids struct{ TargetID, SessionID string }
	target["url"] = "about:blank"
	tab.Call("Target.createTarget", target, &ids)
	tab.Call("Target.attachToTarget", Params{"targetId": ids.TargetID, "flatten": true}, &ids)
	tab.session = ids.SessionID
	t.Cleanup(func() {
		tab.CheckConsole()
		_, err := b.send("", "Target.closeTarget", Params{"targetId": ids.TargetID})
		Check(t, err)
	})
	for _, domain := range []string{"Page", "Runtime", "Log"} {
		tab.Call(domain+".enable", Params{}, nil)
	}
	tab.Call("Page.navigate", Params{"url": url}, nil)
	return tab
}

// CheckConsole fails the test if the page has logged an error so far. It also runs when the test ends.
func (tab *Tab) CheckConsole() {
	for _, logged := range tab.browser.messages.Filter(tab.isError) {
		tab.t.Errorf("the page logged an error: %s", logged.Params)
	}
}

// Call runs a DevTools command, and decodes the response into result unless result is nil.
func (tab *Tab) Call(method string, params Params, result any) {
	tab.t.Helper()
	Check(tab.t, tab.call(method, params, result))
}

func (tab *Tab) call(method string, params Params, result any) error {
	from := len(tab.browser.messages.All())
	id, err := tab.browser.send(tab.session, method, params)
	if err != nil {
		return fmt.Errorf("send %s: %w", method, err)
	}
	response, _, err := tab.browser.messages.Wait(Context(tab.t), from, func(m devToolsMessage) bool { return m.ID == id })
	switch {
	case err != nil:
		return fmt.Errorf("wait for %s: %w", method, err)
	case response.Error != nil:
		return fmt.Errorf("run %s: %s", method, response.Error)
	case result == nil:
		return nil
	}
	return json.Unmarshal(response.Result, result)
}

// isError reports whether m is an exception, a console call, a failed request or a policy violation of this tab.
func (tab *Tab) isError(m devToolsMessage) bool {
	if m.SessionID != tab.session {
		return false
	}
	var event struct {
		Entry struct{ Level, Source string }
		Type  string
		Args  []struct{ Value any }
	}
	if m.Method == "Runtime.consoleAPICalled" && json.Unmarshal(m.Params, &event) == nil {
		isHint := tab.AllowHints && (event.Type == "debug" || event.Type == "info" || event.Type == "log")
		isExpected := tab.ExpectedWarning != "" && len(event.Args) > 0 && strings.HasPrefix(fmt.Sprint(event.Args[0].Value), tab.ExpectedWarning)
		return !isHint && (event.Type != "warning" || !tab.AllowWarnings && !isExpected)
	}
	if m.Method == "Log.entryAdded" && json.Unmarshal(m.Params, &event) == nil {
		return event.Entry.Level == "error" && (event.Entry.Source != "network" || !tab.AllowFailedRequests)
	}
	return m.Method == "Runtime.exceptionThrown" || m.Method == "Runtime.consoleAPICalled"
}

// WaitUntil evaluates a JavaScript expression until its value is truthy, and returns the value as a string. The expression
// can use $ and $$ as in the browser's console.
func (tab *Tab) WaitUntil(expression string) string {
	tab.t.Helper()
	script := `try { const value = (` + expression + `); value ? { value: String(value) } : { failure: document.body.innerText } }
		catch (error) { ({ failure: error + "\n" + document.body?.innerText }) }`
	var value string
	Retry(tab.t, Timeout, func() error {
		var response struct {
			Result struct {
				Value struct{ Value, Failure string }
			}
		}
		err := tab.call("Runtime.evaluate", Params{"expression": script, "returnByValue": true, "includeCommandLineAPI": true}, &response)
		value = response.Result.Value.Value
		if err == nil && value == "" {
			return fmt.Errorf("timed out waiting for %s; the page shows:\n%s", expression, response.Result.Value.Failure)
		}
		return err
	})
	return value
}

func findElement(selector, text string) string {
	return fmt.Sprintf(`$$(%q).find((element) => !element.disabled && element.ariaDisabled !== "true" && element.textContent.includes(%q))`, selector, text)
}

// WaitText waits for an element that matches the CSS selector and contains text.
func (tab *Tab) WaitText(selector, text string) {
	tab.t.Helper()
	tab.WaitUntil(findElement(selector, text))
}

// Click waits like WaitText, and clicks the element.
func (tab *Tab) Click(selector, text string) {
	tab.t.Helper()
	tab.WaitUntil(findElement(selector, text) + ".click(), true")
}

// Submit replaces the text of an input field and presses Enter.
func (tab *Tab) Submit(selector, text string) {
	tab.t.Helper()
	tab.WaitUntil(findElement(selector, "") + ".focus(), document.activeElement.select(), true")
	tab.Call("Input.insertText", Params{"text": text}, nil)
	tab.Call("Input.dispatchKeyEvent", Params{"type": "keyDown", "key": "Enter", "text": "\r"}, nil)
}
