// Package browser tests the JavaScript client in headless Chromium against trunkline processes. It covers no other browser,
// and each test stops the processes that it starts.
package browser
