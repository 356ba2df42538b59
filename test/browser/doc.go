// Package browser tests the JavaScript client in headless Chromium against trunkline processes.
package browser
