apiVersion: v1
kind: ConfigMap
metadata:
  name: holdfast
  namespace: {{ quote .Release.Namespace }}
data:
  # A pod finds its node id by its host name: holdfast-0 is node 1.
  holdfast.yaml: |
    {{- include "holdfast.config" . | nindent 4 }}
