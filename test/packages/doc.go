// Package packages installs the Debian package in an isolated copy of the machine and starts its service.
package packages
