{{- $args := list "--routers=0" "--control=0" "--forecasters=0" }}
# Additional nodes. `replicas` must stay unset: every upgrade would restore it and stop pods that hold data.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: foreshard-data
  labels:
    app.kubernetes.io/name: foreshard
    app.kubernetes.io/component: data
spec:
  {{- include "foreshard.statefulSetSpec" (dict "root" . "pod" .Values.data "component" "data" "args" $args) | nindent 2 }}
