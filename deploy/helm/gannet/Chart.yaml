apiVersion: v2
name: gannet
description: Clustered message broker that speaks NATS and JetStream, for ocis and OpenCloud
type: application
version: 0.4.0
appVersion: "0.4.0"
kubeVersion: ">=1.25.0-0"
keywords: [nats, jetstream, ocis, opencloud]
annotations:
  licenses: Apache-2.0
