// Package browser tests the JavaScript client in headless Chromium against trunkline processes. Other browsers are not
// covered. Each test stops the processes that it starts.
package browser
