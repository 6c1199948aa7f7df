# Scales foreshard-data with KEDA (keda.sh) instead of the chart's controller. It has not been tested with KEDA.
# First install the chart with autoscaling.enabled=false, and run:
# foreshard policy set scaling.maxNodes=9 scaling.minNodes=3 scaling.keep=foreshard-0-n1,foreshard-1-n1,foreshard-2-n1
# Foreshard drains the last pod first, and lowers the count once that pod has no data.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: foreshard-data
  namespace: foreshard
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: StatefulSet
    name: foreshard-data
  pollingInterval: 15
  minReplicaCount: 0
  # Twice the six data pods of the policy: a lost pod keeps its ordinal, and a lower limit would stop undrained pods.
  maxReplicaCount: 12
  # Applies when scaling from one pod to zero.
  cooldownPeriod: 60
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        # Foreshard has already decided the count, so do not delay it. With ten or more pods, Kubernetes ignores a
        # change by one, and scaling can stall; use the chart's controller there.
        scaleDown:
          stabilizationWindowSeconds: 0
  triggers:
    - type: metrics-api
      # One pod per desired node.
      metricType: AverageValue
      metadata:
        url: http://foreshard-page.foreshard.svc:8220/scaling
        valueLocation: scaled
        targetValue: "1"
        authMode: bearer
      authenticationRef:
        name: foreshard-page
    # Or, where Prometheus scrapes the pods:
    # - type: prometheus
    #   metricType: AverageValue
    #   metadata:
    #     serverAddress: http://prometheus.monitoring:9090
    #     query: max(foreshard_nodes_wanted{kept="no"})
    #     threshold: "1"
    #     ignoreNullValues: "false"
---
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata:
  name: foreshard-page
  namespace: foreshard
spec:
  secretTargetRef:
    # The chart creates this secret.
    - parameter: token
      name: foreshard-page
      key: token
