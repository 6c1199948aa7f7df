{{- with .Values.autoscaling }}
{{- if .enabled }}
{{- if gt (int .minPods) (int .maxPods) }}
{{- fail (printf "autoscaling.minPods (%d) must not be above autoscaling.maxPods (%d)" (int .minPods) (int .maxPods)) }}
{{- end }}
{{- $keep := .keep }}
{{- range until (int $.Values.machines.replicas) }}
{{- $keep = append $keep (printf "foreshard-%d-n1" .) }}
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: foreshard-controller
  labels:
    app.kubernetes.io/name: foreshard-controller
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: foreshard-controller
  labels:
    app.kubernetes.io/name: foreshard-controller
rules:
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [foreshard-data]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: foreshard-controller
  labels:
    app.kubernetes.io/name: foreshard-controller
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: foreshard-controller
subjects:
  - kind: ServiceAccount
    name: foreshard-controller
    namespace: {{ $.Release.Namespace | quote }}
---
# Sets the number of data pods. Its own name label keeps it out of the services and the disruption budget.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: foreshard-controller
  labels:
    app.kubernetes.io/name: foreshard-controller
spec:
  replicas: 1
  # A controller sets the bounds when it starts, so the old one must not restart after the new one.
  strategy:
    type: Recreate
  selector:
    matchLabels:
      app.kubernetes.io/name: foreshard-controller
  template:
    metadata:
      labels:
        app.kubernetes.io/name: foreshard-controller
      {{- with .podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: foreshard-controller
      {{- include "foreshard.podSettings" (dict "root" $ "pod" .) | nindent 6 }}
      containers:
        - name: controller
          {{- include "foreshard.image" $ | nindent 10 }}
          command: [foreshard, controller]
          args:
            - --stateful-set=foreshard-data
            - --pods={{ int .minPods }}..{{ int .maxPods }}
            - --keep={{ join "," $keep }}
            - --api-server={{ .apiServer }}
            - --service-account=/var/run/secrets/kubernetes.io/serviceaccount
            - --url={{ join "," $.Values.nats.servers }}
            - --creds=/etc/foreshard/creds/creds.json
            {{- range include "foreshard.tlsFiles" $ | fromYamlArray }}
            - --{{ kebabcase .option }}={{ .path }}
            {{- end }}
          resources: {{- toYaml .resources | nindent 12 }}
          {{- include "foreshard.containerSecurity" . | nindent 10 }}
          volumeMounts:
            {{- include "foreshard.secretMounts" $ | nindent 12 }}
      volumes:
        {{- include "foreshard.secretVolumes" $ | nindent 8 }}
{{- end }}
{{- end }}
