// Package packages tests the ways to install Trunkline. It starts the service of the Debian package in an isolated copy of the
// machine, and runs the commands of docs/operations/install.md on a fresh clone. It publishes the npm packages to a
// registry on loopback, and installs them with npm and pnpm. It deploys the shooter on a machine with systemd, as
// docs/build/deploy.md says. It leaves the host unchanged.
package packages
