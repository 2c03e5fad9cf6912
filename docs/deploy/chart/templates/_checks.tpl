{{/* Refuses what the schema cannot see, or could not explain. */}}

{{- define "holdfast.startAgain" -}}
If `holdfast init` has never run here, delete the unused claims as in "Start again before init" of docs/operations/kubernetes.md.
{{- end }}

{{- define "holdfast.checkValues" -}}
{{- if not .Values.image }}
{{- fail "image is required. Build the image, push it to your registry, and set image=NAME:TAG. See docs/operations/kubernetes.md." }}
{{- end }}
{{- $variables := list "CONFIG" "CHECK" "NODE_ID" "DATA" "PEERS" "CLIENTS" "BOOTSTRAP" "JOIN" "TLS_CERT" "TLS_KEY" "TLS_CA" "AUTH_REQUIRED" "INSECURE" "TLS_REQUIRED" "ZONE" "MEMORY_MAX" "UNTIL_STDIN_ENDS" }}
{{- range .Values.env }}
{{- if and (hasPrefix "HOLDFAST_" .name) (has (trimPrefix "HOLDFAST_" .name) $variables) }}
{{- $advice := hasPrefix "HOLDFAST_TLS_" .name | ternary " Give certificates with the values under tls." "" }}
{{- fail (printf "env has the name %s, which the chart decides itself.%s" .name $advice) }}
{{- end }}
{{- end }}
{{- $settings := list "leaseTtlMsDefault" "leaseTtlMsLeast" "leaseTtlMsGreatest" "sessionTtlMsDefault" "sessionTtlMsLeast" "sessionTtlMsGreatest" "waitMsGreatest" "waitersPerLockMax" "leasesPerPrincipalMax" "sessionsPerPrincipalMax" "sessionWindow" "resultRetentionMs" "freeResultsMax" "notAfterMsAhead" "endedLeasesMax" "idleLocksMax" "expiriesPerEntryMax" "implicitLapseMs" }}
{{- range $name, $setting := (.Values.config | default dict).settings }}
{{- /* A node ignores the case of a name, and these separators. */}}
{{- $plain := regexReplaceAll "[-_. ]" (lower $name) "" }}
{{- if not (or (kindIs "invalid" $setting) (has $plain (join "," $settings | lower | splitList ","))) }}
{{- fail (printf "config.settings has the name %s, which is none of %s." $name (join ", " $settings)) }}
{{- end }}
{{- end }}
{{- $keys := list "app.kubernetes.io/name" "app.kubernetes.io/managed-by" "topology.kubernetes.io/zone" "controller-revision-hash" "controller-uid" "job-name" }}
{{- range $key, $_ := .Values.labels }}
{{- if or (has $key $keys) (regexMatch "^(apps|batch|statefulset)\\.kubernetes\\.io/" $key) }}
{{- fail (printf "labels has the key %s, which the chart or Kubernetes sets itself." $key) }}
{{- end }}
{{- end }}
{{- end }}

{{/* A trial's volumes may all be on one machine, and a real cluster must keep its machines apart. */}}
{{- define "holdfast.checkTrial" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace "holdfast" }}
{{- $wasTrial := hasKey (dig "metadata" "annotations" dict $set) "holdfast-trial" }}
{{- if and $set (eq $wasTrial (not .Values.trial)) }}
{{- $how := $wasTrial | ternary "as a trial" "without it" }}
{{- fail (printf "trial cannot change, and this cluster was installed %s. %s" $how (include "holdfast.startAgain" .)) }}
{{- else if and .Values.trial (eq (int .Values.resizeTo) 5) }}
{{- fail "resizeTo is 5, but trial gives 3 nodes. A trial cannot be resized." }}
{{- end }}
{{- end }}

{{/*
Fails if `nodes` differs from the installed cluster, because pods are not members: going from five
pods to three leaves five members, which then tolerate no failure. After an uninstall only the
volumes are left, so they are counted.
*/}}
{{- define "holdfast.checkNodeCount" -}}
{{- $wanted := include "holdfast.nodes" . | int }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace "holdfast" }}
{{- $present := dig "spec" "replicas" 0 $set | int }}
{{- if eq $present 0 }}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
{{- if regexMatch "^data-holdfast-[0-9]+$" .metadata.name }}
{{- $present = trimPrefix "data-holdfast-" .metadata.name | add1 | max $present | int }}
{{- end }}
{{- end }}
{{- end }}
{{- $isOther := ne $wanted (default $wanted $present) }}
{{- if and $isOther .Values.trial }}
{{- fail (printf `trial gives 3 nodes, but the cluster in this namespace has %d. %s` $present (include "holdfast.startAgain" .)) }}
{{- else if and $isOther (ne $wanted (int .Values.resizeTo)) }}
{{- fail (printf `nodes is %d, but the cluster in this namespace has %d. Set nodes=%d, or follow "Change the number of nodes" in docs/operations/kubernetes.md. %s` $wanted $present $present (include "holdfast.startAgain" .)) }}
{{- end }}
{{- end }}

{{/* A quantity in bytes. The API server rewrites them: 1.5Gi comes back as 1536Mi. */}}
{{- define "holdfast.bytes" -}}
{{- $bytes := regexFind "^[0-9.]+" . | float64 }}
{{- $unit := regexFind "[A-Za-z]*$" . }}
{{- $steps := get (dict "k" 1 "K" 1 "M" 2 "G" 3 "T" 4 "P" 5) (trimSuffix "i" $unit) | default 0 }}
{{- range until $steps }}{{ $bytes = mulf $bytes (hasSuffix "i" $unit | ternary 1024 1000) }}{{ end }}
{{- if eq $unit "m" }}{{ $bytes = divf $bytes 1000 }}{{ end }}
{{- ceil $bytes | int64 }}
{{- end }}

{{/* Kubernetes would refuse these changes without the value's name, or would ignore them. */}}
{{- define "holdfast.checkStorage" -}}
{{- $storage := .Values.storage }}
{{- $again := include "holdfast.startAgain" . }}
{{- range dig "spec" "volumeClaimTemplates" list (lookup "apps/v1" "StatefulSet" .Release.Namespace "holdfast") }}
{{- $class := .spec.storageClassName | default "" }}
{{- $size := .spec.resources.requests.storage }}
{{- if ne $class $storage.className }}
{{- fail (printf `storage.className is %q, but Kubernetes cannot change it from %q. %s` $storage.className $class $again) }}
{{- else if ne (include "holdfast.bytes" $size) (include "holdfast.bytes" $storage.size) }}
{{- fail (printf `storage.size is %s, but Kubernetes cannot change it from %s. See "Enlarge a volume" in docs/operations/kubernetes.md. %s` $storage.size $size $again) }}
{{- end }}
{{- end }}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
{{- $name := .metadata.name }}
{{- $class := .spec.storageClassName | default "" }}
{{- if and (regexMatch "^data-holdfast-[0-9]+$" $name) (not .spec.volumeName) (not (has $storage.className (list "" $class))) }}
{{- fail (printf `storage.className is %q, but the claim %s still waits for a volume of the class %q. Delete that claim, which has no data.` $storage.className $name $class) }}
{{- end }}
{{- $backup := $.Values.backup }}
{{- if and $backup.enabled (eq $name "holdfast-backups") (not (has $backup.storage.className (list "" $class))) }}
{{- $advice := empty .spec.volumeName | ternary "It has no data, so delete it." "Deleting it would delete the backups." }}
{{- fail (printf `backup.storage.className is %q, but the claim %s has the class %q. %s` $backup.storage.className $name $class $advice) }}
{{- end }}
{{- end }}
{{- end }}
