apiVersion: v2
name: chronik-effect
description: A Kafka-compatible broker, as one node or a cluster
type: application
version: 0.3.0
appVersion: 0.3.0
keywords: [kafka, broker, event-streaming]
