apiVersion: v2
name: flotilla
description: A distributed key-value store that speaks the TiKV protocol
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.25.0-0"
