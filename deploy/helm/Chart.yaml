apiVersion: v2
name: geminga
description: A message broker cluster for Apache Pulsar's and Kafka's clients
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.27.0-0"
