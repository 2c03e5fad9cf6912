{{/*
Fails if `nodes` differs from the installed cluster, because pods are not members: going from five
pods to three leaves five members, which then tolerate no failure. After an uninstall only the
volumes are left, so they are counted.
*/}}
{{- define "holdfast.checkNodeCount" -}}
{{- $wanted := int .Values.nodes }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace "holdfast" }}
{{- $present := dig "spec" "replicas" 0 $set | int }}
{{- if eq $present 0 }}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
{{- if regexMatch "^data-holdfast-[0-9]+$" .metadata.name }}
{{- $present = trimPrefix "data-holdfast-" .metadata.name | add1 | max $present | int }}
{{- end }}
{{- end }}
{{- end }}
{{- if not (has $wanted (list (default $wanted $present) (int .Values.resizeTo))) }}
{{- fail (printf `nodes is %d, but the cluster in this namespace has %d. Set nodes=%d, or follow "Change the number of nodes" in docs/operations/maintenance-kubernetes.md.` $wanted $present $present) }}
{{- end }}
{{- end }}
