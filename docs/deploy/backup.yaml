# A continuous backup beside the Helm chart. See docs/operate/backup.md.
# Choose a storage class that does not fail together with the cluster's volumes.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: foreshard-backup
spec:
  replicas: 1
  serviceName: foreshard-backup
  selector:
    matchLabels:
      app.kubernetes.io/name: foreshard-backup
  template:
    metadata:
      labels:
        app.kubernetes.io/name: foreshard-backup
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: backup
          image: REGISTRY/foreshard:TAG
          command: [foreshard, backup]
          args:
            - --continuous
            - --retention=7d
            - --out=/backup/history
            - --url=nats://nats:4222
            - --creds=/etc/foreshard/creds/creds.json
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: backup
              mountPath: /backup
            - name: creds
              mountPath: /etc/foreshard/creds
              readOnly: true
      volumes:
        - name: creds
          secret:
            secretName: foreshard-creds
            # 0440
            defaultMode: 288
  volumeClaimTemplates:
    - metadata:
        name: backup
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 100Gi
