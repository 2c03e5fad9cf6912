apiVersion: v2
name: holdfast
description: A distributed lock service with leases and a fencing token for every grant.
type: application
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.21.0-0"
