package deploy

import "go.yaml.in/yaml/v3"

type processSettings struct{}

func parseProcesses(count, memory *yaml.Node) (processSettings, error) { return processSettings{}, nil }
