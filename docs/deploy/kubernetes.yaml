# Three nodes in the namespace holdfast; docs/operations/containers.md has the steps.
# `npm run manifests` generates this file from docs/deploy/chart.
apiVersion: v1
kind: ConfigMap
metadata:
  name: holdfast
  namespace: holdfast
  labels:
    app.kubernetes.io/name: holdfast
data:
  # A pod finds its node id by its host name: holdfast-0 is node 1. A change here reaches every
  # container that restarts, so give further options as variables in the pods' template.
  holdfast.yaml: |
    data: /var/lib/holdfast/data
    peers:
      1: holdfast-0.holdfast-peer.holdfast.svc
      2: holdfast-1.holdfast-peer.holdfast.svc
      3: holdfast-2.holdfast-peer.holdfast.svc
    http-name: [holdfast.holdfast.svc, holdfast.holdfast.svc.cluster.local]
    tls-ca: /etc/holdfast-tls/ca.crt
    tls-cert: /etc/holdfast-tls/node-{node-id}.crt
    tls-key: /etc/holdfast-tls/node-{node-id}.key
    tls-required: true
    auth-required: true
---
# Only the nodes and the pods for backups and repairs reach the peer port. Label a namespace to let
# its pods reach the other two ports.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: holdfast
  namespace: holdfast
  labels:
    app.kubernetes.io/name: holdfast
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: holdfast
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: holdfast
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: holdfast-tools
    - from:
        - namespaceSelector:
            matchLabels:
              holdfast-client: "true"
      ports: [{ port: 7401 }, { port: 7501 }]
---
# Gives each pod its name, also before it is ready: nodes must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: holdfast-peer
  namespace: holdfast
  labels:
    app.kubernetes.io/name: holdfast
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
  namespace: holdfast
  labels:
    app.kubernetes.io/name: holdfast
spec:
  selector:
    app.kubernetes.io/name: holdfast
  ports:
    - { name: client, port: 7401 }
    - { name: https, port: 7501 }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: holdfast
  namespace: holdfast
  labels:
    app.kubernetes.io/name: holdfast
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: holdfast
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: holdfast
  namespace: holdfast
  labels:
    app.kubernetes.io/name: holdfast
spec:
  serviceName: holdfast-peer
  # Changing this number changes no membership; `holdfast member` does.
  replicas: 3
  # No pod is ready without a majority, so they cannot start one after the other.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: holdfast
  # WARNING: when this template changes, Kubernetes stops the highest pod even if another is down,
  # and that can stop the cluster. Make changes with `roll_out` of kubernetes.sh. It pauses the
  # rollout through updateStrategy, so leave that at its default, RollingUpdate, and out of this file.
  template:
    metadata:
      labels:
        app.kubernetes.io/name: holdfast
    spec:
      automountServiceAccountToken: false
      securityContext:
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      # The preStop pause, and up to 8 s for the node to stop.
      terminationGracePeriodSeconds: 20
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app.kubernetes.io/name: holdfast
            topologyKey: kubernetes.io/hostname
      # With DoNotSchedule, a machine in a further zone can keep a pod from returning to its volume.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: holdfast
      containers:
        - name: holdfast
          # Replace this with the name in your registry.
          image: registry.example.com/holdfast:VERSION
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          env:
            - { name: HOLDFAST_CONFIG, value: /etc/holdfast/holdfast.yaml }
            - name: HOLDFAST_MEMORY_MAX
              valueFrom:
                resourceFieldRef: { resource: limits.memory }
            # Kubernetes 1.35 copies this label to the pod. Before that it is empty and ignored.
            - name: HOLDFAST_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            # This ConfigMap exists only while a pod with a new volume is admitted.
            - name: HOLDFAST_JOIN
              valueFrom:
                configMapKeyRef: { name: holdfast-join, key: join, optional: true }
            # The pods' own names, because the service has no endpoints without a majority.
            - name: HOLDFAST_ENDPOINTS
              value: holdfast-0.holdfast-peer.holdfast.svc:7401,holdfast-1.holdfast-peer.holdfast.svc:7401,holdfast-2.holdfast-peer.holdfast.svc:7401
            - { name: HOLDFAST_TLS_CA, value: /etc/holdfast-tls/ca.crt }
          ports:
            - { name: client, containerPort: 7401 }
            - { name: https, containerPort: 7501 }
            - { name: peer, containerPort: 7601 }
          # The node keeps serving until the service has stopped sending it new connections.
          lifecycle:
            preStop:
              exec: { command: [sleep, "5"] }
          # The probes answer in plain text, also when TLS is required. Liveness does not depend on
          # the other nodes, so a lost majority restarts no pod.
          startupProbe:
            httpGet: { path: /livez, port: https }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /livez, port: https }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: https }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          # Set no CPU limit, because throttling delays heartbeats.
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "1"
          volumeMounts:
            - { name: data, mountPath: /var/lib/holdfast }
            - { name: config, mountPath: /etc/holdfast, readOnly: true }
            - { name: tls, mountPath: /etc/holdfast-tls, readOnly: true }
      volumes:
        - name: config
          configMap: { name: holdfast }
        - name: tls
          secret:
            secretName: "holdfast-tls"
            defaultMode: 288 # 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        # Name a storageClassName with fast block storage. NFS does not work.
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
