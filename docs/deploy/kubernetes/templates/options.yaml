apiVersion: v1
kind: ConfigMap
metadata:
  name: foreshard-options
  labels:
    app.kubernetes.io/name: foreshard
data:
  options.json: |
    {{- include "foreshard.options" . | nindent 4 }}
