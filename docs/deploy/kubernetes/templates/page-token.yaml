{{- if not .Values.page.tokenSecret }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace "foreshard-page" }}
# The dashboard's token, which all pods share. An upgrade keeps it.
apiVersion: v1
kind: Secret
metadata:
  name: foreshard-page
  labels:
    app.kubernetes.io/name: foreshard
  annotations:
    helm.sh/resource-policy: keep
data:
  token: {{ dig "data" "token" (randAlphaNum 32 | b64enc) $existing | quote }}
{{- end }}
