# Stops an upgrade or a rollback before it changes anything, unless a majority would serve
# without one more pod.
apiVersion: batch/v1
kind: Job
metadata:
  name: holdfast-upgrade-check
  namespace: {{ quote .Release.Namespace }}
  {{- include "holdfast.toolLabels" . | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  activeDeadlineSeconds: 240
  backoffLimit: 0
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      {{- include "holdfast.podMetadata" (list . "holdfast-tools") | nindent 6 }}
    spec:
      {{- include "holdfast.toolPod" . | nindent 6 }}
      containers:
        - name: check
          {{- include "holdfast.container" . | nindent 10 }}
          {{- include "holdfast.toolResources" (list . "128Mi") | nindent 10 }}
          env:
            - { name: NODES, value: {{ include "holdfast.nodes" . | quote }} }
            - { name: DOMAIN, value: {{ include "holdfast.domain" . }} }
          command: [tini, --, node, --input-type=module, --eval]
          args:
            - |
              {{- .Files.Get "files/upgrade-check.mjs" | nindent 14 }}
