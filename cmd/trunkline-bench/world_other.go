//go:build !linux

package main

import "errors"

func (*worldCommand) Run() error {
	return errors.New("this benchmark needs the network namespaces of Linux")
}
