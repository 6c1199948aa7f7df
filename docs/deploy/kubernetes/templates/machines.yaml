{{- $replicas := int .Values.machines.replicas }}
{{- $running := int (dig "spec" "replicas" 0 (lookup "apps/v1" "StatefulSet" .Release.Namespace "foreshard")) }}
{{- if lt $replicas $running }}
{{- fail (printf "machines.replicas is %d, but %d machines run and may hold data: raise it, or drain the last machines and remove them with kubectl scale first" $replicas $running) }}
{{- end }}
{{- $args := list "--routers=1" "--control=1" "--forecasters=1" }}
{{- if .Values.holdVersion }}
{{- $args = append $args "--hold-version" }}
{{- end }}
{{- $backup := .Values.backup | default dict }}
{{- $bucket := dict }}
{{- with $backup.location }}
{{- $args = concat $args (list (printf "--backup=%s" .) (printf "--backup-retention=%s" ($backup.retention | default "7d"))) }}
{{- $bucket = $backup }}
{{- end }}
# Each pod runs a node, a router, a control process and a forecaster. The pod's name is the machine name and the zone.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: foreshard
  labels:
    app.kubernetes.io/name: foreshard
    app.kubernetes.io/component: machine
spec:
  replicas: {{ $replicas }}
  {{- include "foreshard.statefulSetSpec" (dict "root" . "pod" .Values.machines "component" "machine" "args" $args "backup" $bucket) | nindent 2 }}
