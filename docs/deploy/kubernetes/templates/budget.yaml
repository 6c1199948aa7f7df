# At most one of three replicas may be unavailable, so machines are drained one at a time.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: foreshard
  labels:
    app.kubernetes.io/name: foreshard
spec:
  maxUnavailable: 1
  # Readiness is cluster-wide, so an outage of NATS would otherwise block the drain of every host.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: foreshard
