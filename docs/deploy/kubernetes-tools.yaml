# A pod that mounts a volume at /volume, for a repair or a restore. CLAIM stands for the name of the
# volume's claim; docs/operations/maintenance-kubernetes.md has the steps.
apiVersion: v1
kind: Pod
metadata:
  name: holdfast-tools
  namespace: holdfast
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
    - name: tools
      # Replace this with the name in your registry.
      image: registry.example.com/holdfast:VERSION
      command: [tini, --, sleep, infinity]
      env:
        - { name: HOLDFAST_ENDPOINTS, value: "holdfast.holdfast.svc:7401" }
        - { name: HOLDFAST_TLS_CA, value: /etc/holdfast-tls/ca.crt }
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: { drop: [ALL] }
      volumeMounts:
        - { name: volume, mountPath: /volume }
        - { name: ca, mountPath: /etc/holdfast-tls, readOnly: true }
  volumes:
    - name: volume
      persistentVolumeClaim: { claimName: CLAIM }
    - name: ca
      secret:
        secretName: holdfast-tls
        items: [{ key: ca.crt, path: ca.crt }]
