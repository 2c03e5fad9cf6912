{{- include "holdfast.checkValues" . -}}
{{- include "holdfast.checkTrial" . -}}
{{- include "holdfast.checkNodeCount" . -}}
{{- include "holdfast.checkStorage" . -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: holdfast
  namespace: {{ quote .Release.Namespace }}
  {{- include "holdfast.labels" . | nindent 2 }}
  {{- if .Values.trial }}
  annotations: { holdfast-trial: "true" }
  {{- end }}
spec:
  serviceName: holdfast-peer
  # Changing this number changes no membership; `holdfast member` does.
  replicas: {{ include "holdfast.nodes" . }}
  # No pod is ready without a majority, so they cannot start one after the other.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    {{- include "holdfast.selector" . | nindent 4 }}
  # WARNING: when this template changes, Kubernetes stops the highest pod even if another is down,
  # and that can stop the cluster. Make changes with `roll_out` of kubernetes.sh. It pauses the
  # rollout through updateStrategy, so leave that at its default, RollingUpdate, and out of this file.
  template:
    metadata:
      {{- include "holdfast.podMetadata" (list . "holdfast") | nindent 6 }}
    spec:
      {{- include "holdfast.pod" . | nindent 6 }}
      # The preStop pause, and up to 8 s for the node to stop.
      terminationGracePeriodSeconds: 20
      {{- include "holdfast.nodePlacement" . | nindent 6 }}
      containers:
        - name: holdfast
          {{- include "holdfast.container" . | nindent 10 }}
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
            {{- include "holdfast.commandEnv" . | nindent 12 }}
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
          {{- include "holdfast.nodeResources" . | nindent 10 }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/holdfast }
            - { name: config, mountPath: /etc/holdfast, readOnly: true }
            {{- include "holdfast.secretMounts" . | nindent 12 }}
      volumes:
        - name: config
          configMap: { name: holdfast }
        {{- include "holdfast.secretVolumes" (list . true) | nindent 8 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        # Name a storageClassName with fast block storage. NFS does not work.
        {{- include "holdfast.claim" .Values.storage | nindent 8 }}
