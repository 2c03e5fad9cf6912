{{/* The parts that several objects share. Object names are fixed: a namespace has one cluster. */}}

{{- define "holdfast.domain" -}}
holdfast-peer.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "holdfast.nodes" -}}
{{ if .Values.trial }}3{{ else }}{{ int .Values.nodes }}{{ end }}
{{- end }}

{{/* The names of the service, with commas. Most clusters have the domain cluster.local. */}}
{{- define "holdfast.serviceNames" -}}
holdfast.{{ .Release.Namespace }}.svc,holdfast.{{ .Release.Namespace }}.svc.cluster.local
{{- end }}

{{/* A map as JSON, without the keys that were removed with null. */}}
{{- define "holdfast.texts" -}}
{{- $texts := dict }}
{{- range $key, $value := . }}{{ if kindIs "string" $value }}{{ $_ := set $texts $key $value }}{{ end }}{{ end -}}
{{ toJson $texts }}
{{- end }}

{{/*
What every pod has in its spec. With --reuse-values, the values of an older chart lack the newer
keys, so each of those needs its default in the templates too.
*/}}
{{- define "holdfast.pod" -}}
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" }}
{{- $_ := set $context "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if not .Values.omitIds }}
{{- $context = merge $context (dict "runAsUser" 1000 "runAsGroup" 1000 "fsGroup" 1000) }}
{{- end }}
{{- range $key, $value := .Values.podSecurityContext }}
{{- if kindIs "invalid" $value }}{{ $_ := unset $context $key }}
{{- else }}{{ $_ := set $context $key $value }}{{ end }}
{{- end -}}
automountServiceAccountToken: false
securityContext:
  {{- toYaml $context | nindent 2 }}
{{- with include "holdfast.texts" .Values.nodeSelector | fromJson }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- range $key := list "imagePullSecrets" "tolerations" "priorityClassName" "serviceAccountName" }}
{{- with get $.Values $key }}
{{ dict $key . | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{/* What every container has. */}}
{{- define "holdfast.container" -}}
image: {{ toYaml .Values.image }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* The variables with which the holdfast command finds the cluster, and the user's options. */}}
{{- define "holdfast.commandEnv" -}}
{{- $endpoints := list }}
{{- range until (include "holdfast.nodes" . | int) }}
{{- $endpoints = append $endpoints (printf "holdfast-%d.%s:7401" . (include "holdfast.domain" $)) }}
{{- end -}}
# The pods' own names, because the service has no endpoints without a majority.
- name: HOLDFAST_ENDPOINTS
  value: {{ join "," $endpoints }}
- { name: HOLDFAST_TLS_CA, value: /etc/holdfast-tls/ca.crt }
{{- include "holdfast.configEnv" . }}
{{- with .Values.env }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* A mount for each of "holdfast.secretVolumes". */}}
{{- define "holdfast.secretMounts" -}}
- { name: tls, mountPath: /etc/holdfast-tls, readOnly: true }
{{- range $at, $name := .Values.secrets }}
- { name: secret-{{ $at }}, mountPath: /etc/holdfast-secrets/{{ $name }}, readOnly: true }
{{- end }}
{{- end }}

{{/* Takes a list: the context, and whether the pod may read the keys of the nodes. */}}
{{- define "holdfast.secretVolumes" -}}
{{- $values := (first .).Values -}}
- name: tls
  {{- if and (last .) $values.tls.nodeSecretPrefix }}
  projected:
    defaultMode: 288 # 0440
    sources:
      - secret:
          name: {{ quote $values.tls.secretName }}
          items: [{ key: ca.crt, path: ca.crt }]
      {{- /* A missing secret must keep only its own node from starting. */}}
      {{- range $at := until (include "holdfast.nodes" (first .) | int) }}
      - secret:
          name: {{ printf "%s%d" $values.tls.nodeSecretPrefix (add1 $at) | quote }}
          optional: true
          items:
            - { key: tls.crt, path: node-{{ add1 $at }}.crt }
            - { key: tls.key, path: node-{{ add1 $at }}.key }
      {{- end }}
  {{- else }}
  secret:
    secretName: {{ quote $values.tls.secretName }}
    defaultMode: 288 # 0440
    {{- if not (last .) }}
    items: [{ key: ca.crt, path: ca.crt }]
    {{- end }}
  {{- end }}
{{- range $at, $name := $values.secrets }}
- name: secret-{{ $at }}
  secret: { secretName: {{ quote $name }}, defaultMode: 288 }
{{- end }}
{{- end }}

{{/* Takes `size` and `className`. */}}
{{- define "holdfast.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: { storage: {{ .size }} }
{{- end }}

{{/* A value as the text of a variable. toString would write a large number with an exponent. */}}
{{- define "holdfast.text" -}}
{{ kindIs "string" . | ternary . (toJson .) }}
{{- end }}

{{/*
`config` as variables. They belong to the pod, so a pod that has not been replaced keeps its options.
A wrong value in the ConfigMap would instead stop every node whose container restarts.
*/}}
{{- define "holdfast.configEnv" -}}
{{- range $key, $value := .Values.config }}
{{- if not (kindIs "invalid" $value) }}
{{- $items := kindIs "slice" $value | ternary $value (list $value) }}
{{- if eq $key "http-name" }}
{{- $items = prepend $items (include "holdfast.serviceNames" $) }}
{{- else if eq $key "settings" }}
{{- $key = "setting" }}
{{- $items = list }}
{{- range $name, $setting := $value }}
{{- if not (kindIs "invalid" $setting) }}
{{- $items = append $items (printf "%s=%s" $name (include "holdfast.text" $setting)) }}
{{- end }}
{{- end }}
{{- end }}
{{- $texts := list }}
{{- range $items }}
{{- $texts = append $texts (include "holdfast.text" .) }}
{{- end }}
- name: HOLDFAST_{{ upper $key | replace "-" "_" }}
  {{- /* Kubernetes reads $$ as $, and would expand $(NAME). */}}
  value: {{ join "," $texts | replace "$" "$$" | quote }}
{{- end }}
{{- end }}
{{- end }}
