# Runs observer.mjs on the machine MACHINE. It is a DaemonSet, so that a drain leaves it alone.
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: observer, namespace: default }
spec:
  selector: { matchLabels: { app: observer } }
  template:
    metadata: { labels: { app: observer } }
    spec:
      nodeSelector: { kubernetes.io/hostname: MACHINE }
      securityContext: { runAsNonRoot: true, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: observer
          image: localhost/holdfast:local
          command: [tini, --, node, /files/observer.mjs]
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts: [{ name: files, mountPath: /files }]
      volumes: [{ name: files, secret: { secretName: observer } }]
