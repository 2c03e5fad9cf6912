# A CA for this cluster alone, and a certificate for each of five nodes, from cert-manager.
# docs/operations/kubernetes.md has the steps.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: { name: holdfast-self-signed, namespace: holdfast }
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: { name: holdfast-ca, namespace: holdfast }
spec:
  secretName: holdfast-ca
  issuerRef: { name: holdfast-self-signed }
  isCA: true
  commonName: Holdfast CA
  duration: 87600h
  # With a new key, the renewed CA would reject the certificates that the nodes still have.
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Never }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: { name: holdfast, namespace: holdfast }
spec:
  ca: { secretName: holdfast-ca }
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: { name: holdfast-node-1, namespace: holdfast }
spec:
  secretName: holdfast-node-1
  issuerRef: { name: holdfast }
  commonName: holdfast-node-1
  uris: ["urn:holdfast:node:1"]
  dnsNames:
    - holdfast-0.holdfast-peer.holdfast.svc
    - holdfast.holdfast.svc
    - holdfast.holdfast.svc.cluster.local
    - localhost
  usages: [digital signature, server auth, client auth]
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: { name: holdfast-node-2, namespace: holdfast }
spec:
  secretName: holdfast-node-2
  issuerRef: { name: holdfast }
  commonName: holdfast-node-2
  uris: ["urn:holdfast:node:2"]
  dnsNames:
    - holdfast-1.holdfast-peer.holdfast.svc
    - holdfast.holdfast.svc
    - holdfast.holdfast.svc.cluster.local
    - localhost
  usages: [digital signature, server auth, client auth]
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: { name: holdfast-node-3, namespace: holdfast }
spec:
  secretName: holdfast-node-3
  issuerRef: { name: holdfast }
  commonName: holdfast-node-3
  uris: ["urn:holdfast:node:3"]
  dnsNames:
    - holdfast-2.holdfast-peer.holdfast.svc
    - holdfast.holdfast.svc
    - holdfast.holdfast.svc.cluster.local
    - localhost
  usages: [digital signature, server auth, client auth]
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: { name: holdfast-node-4, namespace: holdfast }
spec:
  secretName: holdfast-node-4
  issuerRef: { name: holdfast }
  commonName: holdfast-node-4
  uris: ["urn:holdfast:node:4"]
  dnsNames:
    - holdfast-3.holdfast-peer.holdfast.svc
    - holdfast.holdfast.svc
    - holdfast.holdfast.svc.cluster.local
    - localhost
  usages: [digital signature, server auth, client auth]
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: { name: holdfast-node-5, namespace: holdfast }
spec:
  secretName: holdfast-node-5
  issuerRef: { name: holdfast }
  commonName: holdfast-node-5
  uris: ["urn:holdfast:node:5"]
  dnsNames:
    - holdfast-4.holdfast-peer.holdfast.svc
    - holdfast.holdfast.svc
    - holdfast.holdfast.svc.cluster.local
    - localhost
  usages: [digital signature, server auth, client auth]
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
