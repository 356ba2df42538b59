// Package packages tests the ways to install Trunkline. It starts the service of the Debian package in an isolated copy of the
// machine, and runs the commands of docs/operations/install.md on a fresh clone. It publishes the npm packages to a
// registry on loopback, and installs them with npm and pnpm. It takes a starter to one machine and then to three
// with 'npm run deploy', and deploys the shooter with the scripts of a project from 0.6.0. It leaves the host unchanged.
package packages
