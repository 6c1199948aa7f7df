{{- if .Values.nats.networkPolicy }}
# The NATS chart does not authenticate routes between NATS servers, so only the servers may connect to the route port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: nats-routes
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: nats
      app.kubernetes.io/component: nats
  policyTypes:
    - Ingress
  ingress:
    - ports:
        - protocol: TCP
          port: 4222
        # The NATS chart's promExporter.
        - protocol: TCP
          port: 7777
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: nats
              app.kubernetes.io/component: nats
      ports:
        - protocol: TCP
          port: 6222
{{- end }}
