# DNS names of the machines. Clients send queries to the service "nats" instead.
apiVersion: v1
kind: Service
metadata:
  name: foreshard
  labels:
    app.kubernetes.io/name: foreshard
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: foreshard
  ports:
    - name: page
      port: 8220
      targetPort: page
---
# The dashboard and metrics of a ready machine. All paths except the probes require the dashboard's token.
apiVersion: v1
kind: Service
metadata:
  name: foreshard-page
  labels:
    app.kubernetes.io/name: foreshard
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: foreshard
    app.kubernetes.io/component: machine
  ports:
    - name: page
      port: 8220
      targetPort: page
