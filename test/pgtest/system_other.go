//go:build !linux

package pgtest

import "syscall"

func loopbackIP() string                        { return "127.0.0.1" }
func attributes() (*syscall.SysProcAttr, error) { return nil, nil }
func handOver(string) error                     { return nil }
