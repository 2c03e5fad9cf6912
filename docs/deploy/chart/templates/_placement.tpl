{{/* Where the pods run, and what they may use. */}}

{{/* The nodes keep away from each other, whatever the value `affinity` adds. */}}
{{- define "holdfast.nodePlacement" -}}
{{- $affinity := .Values.affinity | default dict | deepCopy }}
{{- if not .Values.trial }}
{{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $selector := include "holdfast.selector" . | fromYaml }}
{{- $own := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector }}
{{- $apart := $affinity.podAntiAffinity | default dict }}
{{- $_ := set $apart $required (prepend (get $apart $required | default list) $own) }}
{{- $_ := set $affinity "podAntiAffinity" $apart }}
{{- end }}
{{- with $affinity -}}
affinity:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- if and .Values.spreadOverZones (not .Values.trial) }}
# With DoNotSchedule, a machine in a further zone can keep a pod from returning to its volume.
topologySpreadConstraints:
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    whenUnsatisfiable: {{ .Values.whenUnsatisfiable | default "ScheduleAnyway" }}
    labelSelector:
      {{- include "holdfast.selector" . | nindent 6 }}
{{- end }}
{{- end }}

{{/* A repair runs beside its volume, so a tool pod gets no rule about other pods. */}}
{{- define "holdfast.toolPod" -}}
{{ include "holdfast.pod" . }}
{{- with (.Values.affinity | default dict).nodeAffinity }}
affinity:
  nodeAffinity:
    {{- toYaml . | nindent 4 }}
{{- end }}
restartPolicy: Never
{{- end }}

{{- define "holdfast.nodeResources" -}}
{{- $resources := deepCopy .Values.resources }}
{{- if .Values.trial }}
{{- $requests := $resources.requests | default dict }}
{{- /* One CPU is the default of values.yaml. */}}
{{- if eq (toString $requests.cpu) "1" }}{{ $_ := unset $requests "cpu" }}{{ end }}
{{- $_ := set $resources "requests" (merge $requests (dict "cpu" "100m" "memory" "256Mi")) }}
{{- end -}}
resources:
  {{- toYaml $resources | nindent 2 }}
{{- end }}

{{/*
Takes a list: the context and the memory limit. A namespace with a quota admits a pod only if it
names each resource of the quota, so the default names all that the nodes name.
*/}}
{{- define "holdfast.toolResources" -}}
{{- $values := (first .).Values }}
{{- $requests := dict "cpu" "50m" "memory" "128Mi" }}
{{- $limits := pick $values.resources.limits "cpu" "ephemeral-storage" | merge (dict "memory" (last .)) }}
{{- $requests = pick ($values.resources.requests | default dict) "ephemeral-storage" | merge $requests -}}
resources:
  {{- $values.toolResources | default (dict "requests" $requests "limits" $limits) | toYaml | nindent 2 }}
{{- end }}
