apiVersion: v2
name: foreshard
description: A sharded, replicated table store on NATS
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.27.0-0"
