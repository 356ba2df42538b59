apiVersion: v2
name: trunkline
description: A cluster of Trunkline nodes
type: application
home: https://github.com/trunkline-edge/trunkline
# Both must match the VERSION file.
version: 0.9.0
appVersion: 0.9.0
