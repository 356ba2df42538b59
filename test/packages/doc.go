// Package packages tests the ways to install Trunkline. It starts the service of the Debian package in an isolated copy of the
// machine, and runs the commands of docs/operations/install.md on a fresh clone. It publishes the npm packages to a
// registry on loopback, and installs them with npm and pnpm. It deploys the shooter on a machine with systemd, as
// docs/build/deploy.md says, and checks the rest of that page: the package from a clone made for Windows, a game of your own, and
// the check of the name. It leaves the host unchanged.
package packages
