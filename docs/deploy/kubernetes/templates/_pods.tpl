{{- define "foreshard.image" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{/* The settings of a container that the restricted Pod Security Standard requires. */}}
{{- define "foreshard.containerSecurity" -}}
securityContext:
  allowPrivilegeEscalation: false
  capabilities:
    drop:
      - ALL
{{- end }}

{{/* The settings that all pods share. Takes `root`, and the pod's section of the values as `pod`. */}}
{{- define "foreshard.podSettings" -}}
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
{{- with .root.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
{{- range $key := list "nodeSelector" "tolerations" "affinity" }}
{{- with get $.pod $key }}
{{ $key }}: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}

{{/*
The node label whose values separate the pods; empty if they may share hosts. The default is repeated here because
`helm upgrade --reuse-values` ignores the defaults of a newer chart.
*/}}
{{- define "foreshard.topologyKey" -}}
{{- get (dict "host" "kubernetes.io/hostname" "zone" "topology.kubernetes.io/zone") (.Values.failureDomain | default "host") }}
{{- end }}

{{/*
A StatefulSet's section of the values, with an anti-affinity to the pods of both StatefulSets added to the user's rules.
A pod is one node, and a node holds at most one replica of a fragment, so separating the pods separates the replicas.
*/}}
{{- define "foreshard.separatedPod" -}}
{{- $pod := deepCopy .pod }}
{{- with include "foreshard.topologyKey" .root }}
{{- $affinity := $pod.affinity | default dict }}
{{- $anti := $affinity.podAntiAffinity | default dict }}
{{- $term := dict "topologyKey" . "labelSelector" (dict "matchLabels" (dict "app.kubernetes.io/name" "foreshard")) }}
{{- $terms := append ($anti.requiredDuringSchedulingIgnoredDuringExecution | default list) $term }}
{{- $_ := set $anti "requiredDuringSchedulingIgnoredDuringExecution" $terms }}
{{- $_ := set $pod "affinity" (set $affinity "podAntiAffinity" $anti) }}
{{- end }}
{{- toJson $pod }}
{{- end }}

{{/* The start options of all pods. */}}
{{- define "foreshard.options" -}}
{{- $fixed := dict "nats" (join "," .Values.nats.servers) "creds" "/etc/foreshard/creds/creds.json" "dataDir" "/var/lib/foreshard/data" "nodes" 1 "page" "0.0.0.0:8220" }}
{{- range concat (keys $fixed) (list "machine" "routers" "control" "forecasters" "mostNodes" "scaleCommand" "holdVersion" "backup" "backupRetention") }}
{{- if hasKey $.Values.options . }}
{{- fail (printf "options.%s is set by the chart: remove it, and see values.yaml" .) }}
{{- end }}
{{- end }}
{{- range include "foreshard.tlsFiles" . | fromYamlArray }}
{{- $_ := set $fixed .option .path }}
{{- end }}
{{- toPrettyJson (merge $fixed .Values.options) }}
{{- end }}

{{/*
The spec of a StatefulSet, without `replicas`. Takes `root`, `pod`, `component`, `args` and optionally `backup`.
The selector, the service name and the claim cannot change in an upgrade.
*/}}
{{- define "foreshard.statefulSetSpec" -}}
{{- $backup := .backup | default dict -}}
serviceName: foreshard
podManagementPolicy: Parallel
updateStrategy:
  type: RollingUpdate
  # Without this, a pod that is deleted during an update may return with the old template.
  rollingUpdate:
    partition: 0
persistentVolumeClaimRetentionPolicy:
  whenDeleted: Retain
  whenScaled: Retain
selector:
  matchLabels:
    app.kubernetes.io/name: foreshard
    app.kubernetes.io/component: {{ .component }}
template:
  metadata:
    labels:
      app.kubernetes.io/name: foreshard
      app.kubernetes.io/component: {{ .component }}
    annotations:
      # Restarts the pods when the options change.
      checksum/options: {{ include "foreshard.options" .root | sha256sum | quote }}
      {{- with .pod.podAnnotations }}
      {{- toYaml . | nindent 6 }}
      {{- end }}
  spec:
    # SIGTERM triggers a clean shutdown, which can take about a minute if processes hang.
    terminationGracePeriodSeconds: 60
    automountServiceAccountToken: false
    {{- with $backup.serviceAccount }}
    serviceAccountName: {{ . | quote }}
    {{- end }}
    {{- include "foreshard.podSettings" (dict "root" .root "pod" (include "foreshard.separatedPod" . | fromJson)) | nindent 4 }}
    # Also excludes hosts without this label, which the anti-affinity would let the pods share.
    topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: {{ include "foreshard.topologyKey" .root | default "kubernetes.io/hostname" }}
        whenUnsatisfiable: DoNotSchedule
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: foreshard
            app.kubernetes.io/component: {{ .component }}
    containers:
      - name: foreshard
        {{- include "foreshard.image" .root | nindent 8 }}
        args:
          - --config=/etc/foreshard/options/options.json
          - --machine=$(POD_NAME)
          {{- toYaml .args | nindent 10 }}
        {{- with $backup.secret }}
        envFrom:
          - secretRef:
              name: {{ . | quote }}
        {{- end }}
        env:
          - name: POD_NAME
            valueFrom:
              fieldRef:
                fieldPath: metadata.name
          - name: FORESHARD_PAGE_TOKEN
            valueFrom:
              secretKeyRef:
                name: {{ .root.Values.page.tokenSecret | default "foreshard-page" | quote }}
                key: token
          {{- if $backup.caSecret }}
          - name: AWS_CA_BUNDLE
            value: /etc/foreshard/bucket-ca/ca.crt
          {{- end }}
        ports:
          - name: page
            containerPort: 8220
        # The endpoint responds once the NATS cluster has formed and the streams exist.
        startupProbe:
          httpGet:
            path: /healthz
            port: page
          periodSeconds: 5
          failureThreshold: 120
        # Returns 503 while NATS is unreachable. Restart the pod only after two minutes.
        livenessProbe:
          httpGet:
            path: /healthz
            port: page
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 12
        readinessProbe:
          httpGet:
            path: /readyz
            port: page
          periodSeconds: 5
          timeoutSeconds: 5
          failureThreshold: 3
        resources: {{- toYaml .pod.resources | nindent 10 }}
        {{- include "foreshard.containerSecurity" . | nindent 8 }}
        volumeMounts:
          - name: data
            mountPath: /var/lib/foreshard
          - name: options
            mountPath: /etc/foreshard/options
            readOnly: true
          {{- include "foreshard.secretMounts" .root | nindent 10 }}
          {{- if $backup.caSecret }}
          - name: bucket-ca
            mountPath: /etc/foreshard/bucket-ca
            readOnly: true
          {{- end }}
    volumes:
      {{- with $backup.caSecret }}
      - name: bucket-ca
        secret:
          secretName: {{ . | quote }}
      {{- end }}
      - name: options
        configMap:
          name: foreshard-options
      {{- include "foreshard.secretVolumes" .root | nindent 6 }}
volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      name: data
    spec:
      accessModes:
        - ReadWriteOnce
      {{- with .pod.storageClass }}
      storageClassName: {{ . | quote }}
      {{- end }}
      resources:
        requests:
          storage: {{ .pod.storage }}
{{- end }}
