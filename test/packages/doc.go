// Package packages installs the Debian package in an isolated copy of the machine and starts its service. It leaves the host
// unchanged, and all processes end with the test's PID namespace.
package packages
