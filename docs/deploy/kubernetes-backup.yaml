# An hourly backup of the cluster of kubernetes.yaml; docs/operations/maintenance-kubernetes.md has
# the steps.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: holdfast-backups
  namespace: holdfast
spec:
  # Name a storageClassName whose disks do not fail together with those of the nodes.
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 20Gi }
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: holdfast-backup
  namespace: holdfast
spec:
  schedule: "0 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 1800
      backoffLimit: 2
      template:
        metadata:
          labels:
            # The NetworkPolicy admits pods with this label, and the services ignore them.
            app.kubernetes.io/name: holdfast-tools
        spec:
          automountServiceAccountToken: false
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            runAsUser: 1000
            runAsGroup: 1000
            fsGroup: 1000
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: { type: RuntimeDefault }
          containers:
            - name: backup
              # Replace this with the name in your registry.
              image: registry.example.com/holdfast:VERSION
              # The number says how many backups are kept.
              command: [tini, --, sh, /etc/holdfast-backup/backup.sh, /var/lib/backups, "48"]
              args: [--auth-token-file=/etc/holdfast-backup/backup.token]
              env:
                - { name: HOLDFAST_ENDPOINTS, value: "holdfast.holdfast.svc:7401" }
                - { name: HOLDFAST_TLS_CA, value: /etc/holdfast-backup/ca.crt }
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: { drop: [ALL] }
              volumeMounts:
                - { name: files, mountPath: /etc/holdfast-backup, readOnly: true }
                - { name: backups, mountPath: /var/lib/backups }
          volumes:
            - name: files
              secret: { secretName: holdfast-backup, defaultMode: 288 } # 0440
            - name: backups
              persistentVolumeClaim: { claimName: holdfast-backups }
