{{/* The secrets with which pods connect to NATS: the logins and, for TLS, the certificates. */}}

{{/* A list of the TLS files, each with its start option, its path, and the value, secret and key that provide it. */}}
{{- define "foreshard.tlsFiles" -}}
{{- $tls := .Values.nats.tls | default dict }}
{{- if and $tls.clientSecret (not $tls.caSecret) }}
{{- fail "nats.tls.clientSecret is set, but the servers cannot be verified: set nats.tls.caSecret to a secret with the key ca.crt" }}
{{- end }}
{{- $files := list }}
{{- range list (list "tlsCa" "caSecret" "ca.crt") (list "tlsCert" "clientSecret" "tls.crt") (list "tlsKey" "clientSecret" "tls.key") }}
{{- $file := dict "option" (index . 0) "value" (index . 1) "key" (index . 2) "path" (print "/etc/foreshard/tls/" (index . 2)) }}
{{- if and $tls.caSecret (hasKey $.Values.options $file.option) }}
{{- fail (printf "options.%s conflicts with nats.tls: remove it, and name a secret in nats.tls.%s" $file.option $file.value) }}
{{- end }}
{{- with get $tls $file.value }}
{{- $files = append $files (set $file "secret" .) }}
{{- end }}
{{- end }}
{{- toYaml $files }}
{{- end }}

{{- define "foreshard.secretMounts" -}}
- name: creds
  mountPath: /etc/foreshard/creds
  readOnly: true
{{- if include "foreshard.tlsFiles" . | fromYamlArray }}
- name: tls
  mountPath: /etc/foreshard/tls
  readOnly: true
{{- end }}
{{- end }}

{{/* Only the listed keys are mounted, so the CA may come from the servers' secret without exposing their private key. */}}
{{- define "foreshard.secretVolumes" -}}
- name: creds
  secret:
    secretName: {{ .Values.nats.credsSecret | quote }}
    # 0440
    defaultMode: 288
{{- with include "foreshard.tlsFiles" . | fromYamlArray }}
- name: tls
  projected:
    defaultMode: 288
    sources:
      {{- range . }}
      {{- /* A missing secret is accepted: `helm template` sees none, and cert-manager may create it later. */}}
      {{- $secret := lookup "v1" "Secret" $.Release.Namespace .secret }}
      {{- if and $secret (not (hasKey ($secret.data | default dict) .key)) }}
      {{- fail (printf "the secret %s has no key %s: add it, or name another secret in nats.tls.%s" .secret .key .value) }}
      {{- end }}
      - secret:
          name: {{ .secret | quote }}
          items:
            - key: {{ .key }}
              path: {{ .key }}
      {{- end }}
{{- end }}
{{- end }}
