// Package kubernetes tests the Helm chart against a real control plane on loopback. There is no kubelet: the tests start the
// containers of the scheduled pods as processes. Run them with `make helm-test`.
package kubernetes
