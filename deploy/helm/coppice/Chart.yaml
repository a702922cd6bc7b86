apiVersion: v2
name: coppice
description: A secured Coppice cluster, a strongly consistent key-value store and coordination service
type: application
version: 0.12.0
kubeVersion: '>=1.25.0-0'
