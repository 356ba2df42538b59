// Package browser tests the JavaScript client against trunkline processes. It uses only headless Chromium. Each test stops
// the processes that it starts.
package browser
