{{/*
Invariant: only the nodes' pods have the selector's name. A tool pod with it would get the clients'
connections, and would count towards the disruption budget. Selectors and the template of the claims
cannot be changed, so they get no other label.
*/}}

{{- define "holdfast.selector" -}}
matchLabels:
  app.kubernetes.io/name: holdfast
{{- end }}

{{/* Takes a list: the context, the name, and a map of labels that only this object has. */}}
{{- define "holdfast.objectLabels" -}}
{{- $top := first . }}
{{- $version := replace "+" "_" $top.Chart.Version | printf "%s-%s" $top.Chart.Name | trunc 63 }}
{{- $labels := dict "app.kubernetes.io/name" (index . 1) "helm.sh/chart" (trimAll "-_." $version) }}
{{- $_ := set $labels "app.kubernetes.io/instance" $top.Release.Name }}
{{- $_ := set $labels "app.kubernetes.io/version" $top.Chart.AppVersion }}
{{- $_ := set $labels "app.kubernetes.io/managed-by" $top.Release.Service }}
{{- range $own := list $top.Values.labels (last .) }}
{{- range $key, $value := include "holdfast.texts" $own | fromJson }}{{ $_ := set $labels $key $value }}{{ end }}
{{- end -}}
labels:
  {{- toYaml $labels | nindent 2 }}
{{- end }}

{{- define "holdfast.labels" -}}
{{ include "holdfast.objectLabels" (list . "holdfast" dict) }}
{{- end }}

{{- define "holdfast.toolLabels" -}}
{{ include "holdfast.objectLabels" (list . "holdfast-tools" dict) }}
{{- end }}

{{/*
Takes a list: the context and the name. A pod has no label of the release: a version would replace
the pods for nothing, and by the instance Argo CD would prune the pod of a repair.
*/}}
{{- define "holdfast.podMetadata" -}}
labels:
  {{- if ne (last .) "holdfast" }}
  # The NetworkPolicy admits pods with this label, and the services ignore them.
  {{- end }}
  app.kubernetes.io/name: {{ last . }}
  {{- with include "holdfast.texts" (first .).Values.labels | fromJson }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- with include "holdfast.texts" (first .).Values.podAnnotations | fromJson }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}
