package deploy

import "go.yaml.in/yaml/v3"

func parseBackupBucket(node *yaml.Node) (string, error) { return scalar(node), nil }
