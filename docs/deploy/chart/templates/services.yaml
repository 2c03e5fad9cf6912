# Gives each pod its name, also before it is ready: nodes must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: holdfast-peer
  namespace: {{ quote .Release.Namespace }}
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
spec:
  selector:
    app.kubernetes.io/name: holdfast
  ports:
    - { name: client, port: 7401 }
    - { name: https, port: 7501 }
