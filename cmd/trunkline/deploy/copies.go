package deploy

import "go.yaml.in/yaml/v3"

func parseCopies(list *yaml.Node, hosts []hostLine) ([]hostLine, error) { return nil, nil }
