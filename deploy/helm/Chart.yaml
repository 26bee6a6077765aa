apiVersion: v2
name: tridentd
description: Runs one tridentd pipeline, on a persistent volume or as replicas with a journal in Kafka or PostgreSQL
type: application
kubeVersion: ">=1.27.0-0"
# scripts/release sets both versions.
version: 0.0.0-devel
appVersion: 0.0.0-devel
