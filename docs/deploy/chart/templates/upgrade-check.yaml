# Stops an upgrade or a rollback before it changes anything, unless a majority would serve
# without one more pod.
apiVersion: batch/v1
kind: Job
metadata:
  name: holdfast-upgrade-check
  namespace: {{ quote .Release.Namespace }}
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
      {{- include "holdfast.toolLabels" . | nindent 6 }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "holdfast.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "holdfast.container" . | nindent 10 }}
          env:
            - { name: NODES, value: {{ int .Values.nodes | quote }} }
            - { name: DOMAIN, value: {{ include "holdfast.domain" . }} }
          resources:
            requests: { cpu: 50m }
            limits: { memory: 128Mi }
          # The script is part of the chart, so that it also runs in the image of an earlier release.
          command: [tini, --, node, --input-type=module, --eval]
          args:
            - |
              {{- .Files.Get "files/upgrade-check.mjs" | nindent 14 }}
