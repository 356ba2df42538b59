// Package terraform applies deploy/terraform to a fake OpenStack and to moto, a fake AWS, with the real providers. Each
// machine is a container that runs systemd, the user data and the Debian package.
// Run it with `make terraform-test`.
//
// The tests never contact a real cloud. Each test stops the containers that it starts.
package terraform
