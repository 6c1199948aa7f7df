# Values for the official NATS chart (https://nats-io.github.io/k8s/helm/charts/, 1.x): three servers, JetStream on disks, the accounts of the secret foreshard-nats.
container:
  image:
    tag: 2.15.1-alpine
  patch:
    - op: add
      path: /volumeMounts/-
      value:
        name: foreshard-nats
        mountPath: /etc/foreshard-nats
        readOnly: true
config:
  cluster:
    enabled: true
    replicas: 3
    merge:
      name: foreshard
      # With several routes between two servers, a request can overtake the subscription for its reply.
      pool_size: 1
      # Stops sending requests to a lost server after 4 s.
      ping_interval: 1s
      ping_max: 3
  jetstream:
    enabled: true
    fileStore:
      enabled: true
      dir: /data
      # Smaller than the disk: a full disk stops the server, whereas a full store only rejects writes.
      maxSize: 16Gi
      pvc:
        enabled: true
        size: 20Gi
    merge:
      # A write is acknowledged once it is on disk.
      sync_interval: always
  merge:
    # Relative to /etc/nats-config.
    00$include: ../foreshard-nats/accounts.conf
    max_payload: 1048576
    max_control_line: 4096
    max_connections: 30000
    max_subscriptions: 100000
    max_pending: 67108864
    write_deadline: 5s
    ping_interval: 5s
    ping_max: 2
podTemplate:
  topologySpreadConstraints:
    kubernetes.io/hostname:
      maxSkew: 1
      whenUnsatisfiable: DoNotSchedule
  patch:
    - op: add
      path: /spec/volumes/-
      value:
        name: foreshard-nats
        secret:
          secretName: foreshard-nats
# Disabled because it would have no credentials.
natsBox:
  enabled: false
