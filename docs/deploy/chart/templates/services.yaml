# Gives each pod its name, also before it is ready: nodes must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: holdfast-peer
  namespace: {{ quote .Release.Namespace }}
  {{- include "holdfast.labels" . | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: holdfast
  ports:
    - { name: peer, port: 7601 }
---
# For clients: any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: holdfast
  namespace: {{ quote .Release.Namespace }}
  {{- include "holdfast.labels" . | nindent 2 }}
  {{- $service := .Values.service | default dict }}
  {{- with include "holdfast.texts" $service.annotations | fromJson }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- /* Without the field, an upgrade keeps a type that was patched in. */}}
  {{- if ne ($service.type | default "ClusterIP") "ClusterIP" }}
  type: {{ $service.type }}
  {{- end }}
  selector:
    app.kubernetes.io/name: holdfast
  ports:
    - { name: client, port: 7401 }
    - { name: https, port: 7501 }
