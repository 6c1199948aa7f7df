image:
  # Build the image with docs/deploy/Dockerfile and push it to your registry.
  repository: foreshard
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of secrets.
  pullSecrets: []

nats:
  servers:
    - nats://nats-0.nats-headless:4222
    - nats://nats-1.nats-headless:4222
    - nats://nats-2.nats-headless:4222
  # An existing secret with the key creds.json.
  credsSecret: foreshard-creds
  # Lets only the servers of the NATS chart connect to their route port, which has no authentication.
  networkPolicy: true
  # Existing secrets; see "TLS with the Helm chart" in README.md.
  tls:
    # Has the servers' CA under the key ca.crt. If set, the pods connect only with TLS.
    caSecret: ""
    # Has the keys tls.crt and tls.key, for servers that require a client certificate.
    clientSecret: ""

# At most one machine or data pod runs in each `host` or `zone`, which keeps the replicas of a fragment apart.
# `none` is for test clusters: pods may share a host, and its loss can then take all replicas of a fragment.
failureDomain: host

# More start options for all pods, as in docs/reference/options.md but in camelCase.
options:
  isolation: processes

# Keeps an upgrade reversible until you run `foreshard upgrade release`.
holdVersion: false

page:
  # An existing secret with the dashboard's token under the key `token`. Default: foreshard-page is generated.
  tokenSecret: ""

# A continuous backup, which one of the machines writes. See docs/operate/backup.md.
backup:
  # s3://BUCKET/PREFIX; empty for no backup.
  location: ""
  retention: 7d
  # An existing secret whose keys become environment variables: AWS_… and FORESHARD_BACKUP_KEY.
  secret: ""
  # An existing service account for the machines, if the bucket is reached through its role.
  serviceAccount: ""
  # An existing secret whose key ca.crt holds the CA of the bucket's server, if that is not a public one.
  caSecret: ""

# Permanent pods, each with a node, a router, a control process and a forecaster.
machines:
  replicas: 3
  # Kubernetes does not let you change the storage settings after installation.
  storage: 20Gi
  storageClass: ""
  resources:
    requests:
      cpu: "1"
      memory: 1Gi
    limits:
      memory: 2Gi
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}

# Additional pods, each with one node.
data:
  storage: 20Gi
  storageClass: ""
  resources:
    requests:
      cpu: "1"
      memory: 1Gi
    limits:
      memory: 2Gi
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}

# The controller, which sets the number of data pods. For a fixed number, make minPods equal to maxPods.
autoscaling:
  enabled: true
  minPods: 0
  maxPods: 6
  # Nodes of this cluster that run outside the chart.
  keep: []
  apiServer: https://kubernetes.default.svc
  resources:
    requests:
      cpu: 50m
      memory: 128Mi
    limits:
      memory: 256Mi
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
