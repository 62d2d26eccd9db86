{{/* Tells the copies of this chart in a release apart: its alias after those of its parents, or "root". */}}
{{- define "lockstep.chart" -}}
{{ splitList "/charts/" .Template.BasePath | rest | join "-" | trimSuffix "/templates" | lower | replace "_" "-" | default "root" }}
{{- end }}

{{/* The name of all objects. A subchart leaves the release's name to its parent, unless version 0.5.0 has taken it. */}}
{{- define "lockstep.name" -}}
{{- if .Values.fullnameOverride }}
  {{- .Values.fullnameOverride }}
{{- else if not (contains "/charts/" .Template.BasePath) }}
  {{- .Release.Name }}
{{- else }}
  {{- $earlier := lookup "v1" "ConfigMap" .Release.Namespace .Release.Name }}
  {{- if and (dig "data" "SCHEME" "" $earlier) (include "lockstep.owns" (list . $earlier)) }}
    {{- .Release.Name }}
  {{- else }}
    {{- printf "%s-%s" .Release.Name (include "lockstep.chart" .) }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Not empty under `helm template`, where even the lookup of a list gives nothing. */}}
{{- define "lockstep.isOffline" -}}
{{- if not (lookup "apps/v1" "StatefulSet" .Release.Namespace "") }}true{{ end }}
{{- end }}

{{/* Takes the root and a live object. Not empty if this release made it, and not under another alias of the chart. */}}
{{- define "lockstep.owns" -}}
{{- $root := first . }}
{{- $annotations := dig "metadata" "annotations" dict (last .) }}
{{- $is_this_chart := has (get $annotations "lockstep/chart") (list "" (include "lockstep.chart" $root)) }}
{{- if and (eq (get $annotations "meta.helm.sh/release-name") $root.Release.Name) $is_this_chart }}true{{ end }}
{{- end }}

{{/* A selector cannot change, so this has no version and is the same as in the manifests of 0.4.0. */}}
{{- define "lockstep.selector" -}}
app.kubernetes.io/name: {{ include "lockstep.name" . }}
{{- end }}

{{- define "lockstep.scheme" -}}
{{ if .Values.tls.secret }}https{{ else }}http{{ end }}
{{- end }}

{{- define "lockstep.peers" -}}
{{ include "lockstep.name" . }}-peers.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "lockstep.serviceAccount" -}}
{{ .Values.serviceAccount.name | default (include "lockstep.name" .) }}
{{- end }}

{{- define "lockstep.clientPorts" -}}
- {name: client, port: 2379}
{{- range .Values.extraPorts }}
- {name: client-{{ int . }}, port: {{ int . }}}
{{- end }}
{{- end }}

{{/* Takes `storage` or `backups.volume`. */}}
{{- define "lockstep.claim" -}}
accessModes: [ReadWriteOnce]
resources: {requests: {storage: {{ .size }}}}
{{- with .className }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* `helm upgrade --reuse-values` leaves out the values that the earlier chart lacked, so the ids are here too. */}}
{{- define "lockstep.podSecurityContext" -}}
{{- $given := dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532 }}
{{- if hasKey .Values "podSecurityContext" }}
  {{- $given = .Values.podSecurityContext }}
{{- end }}
{{- $context := dict "runAsNonRoot" (ne (toString $given.runAsUser) "0") "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- range $field, $value := $given }}
  {{- if not (kindIs "invalid" $value) }}
    {{- $_ := set $context $field $value }}
  {{- end }}
{{- end }}
{{- toJson $context }}
{{- end }}

{{- define "lockstep.pod" -}}
serviceAccountName: {{ include "lockstep.serviceAccount" . }}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ include "lockstep.podSecurityContext" . }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $field := list "nodeSelector" "tolerations" "priorityClassName" }}
{{- with get $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- define "lockstep.restricted" -}}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}

{{- define "lockstep.container" -}}
{{- $name := include "lockstep.name" . }}
{{- $repository := required "set image.repository to the name under which you pushed the image" .Values.image.repository -}}
image: {{ printf "%s:%s" $repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{ include "lockstep.restricted" . }}
envFrom:
  - configMapRef: {name: {{ $name }}}
  - secretRef: {name: {{ .Values.auth.rootSecret | default (print $name "-root") | quote }}, optional: {{ not .Values.auth.rootSecret }}}
  {{- range compact (list .Values.backups.s3.secret .Values.proxy.secret) }}
  - secretRef: {name: {{ quote . }}}
  {{- end }}
env:
  - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
{{- end }}

{{/* From a volume's name, which is also its directory, to its Secret. */}}
{{- define "lockstep.secrets" -}}
{{ dict "tls" .Values.tls.secret "encryption" .Values.encryption.secret "backup-key" .Values.backups.keySecret | toJson }}
{{- end }}

{{- define "lockstep.volumes" -}}
{{- /* A Secret's files belong to root, so without fsGroup only 0444 lets the user read them. */}}
{{- $mode := ternary 0440 0444 (hasKey (include "lockstep.podSecurityContext" . | fromJson) "fsGroup") }}
{{- range $name, $secret := include "lockstep.secrets" . | fromJson }}
{{- if $secret }}
- {name: {{ $name }}, secret: {secretName: {{ quote $secret }}, defaultMode: {{ $mode }}}}
{{- end }}
{{- end }}
{{- if .Values.backups.s3.roleArn }}
- name: web-identity
  projected:
    sources:
      - serviceAccountToken: {path: token, audience: {{ quote .Values.backups.s3.audience }}, expirationSeconds: 3600}
{{- end }}
{{- range .Values.extraVolumes }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "lockstep.mounts" -}}
{{- range $name, $secret := include "lockstep.secrets" . | fromJson }}
{{- if $secret }}
- {name: {{ $name }}, mountPath: /{{ $name }}, readOnly: true}
{{- end }}
{{- end }}
{{- if .Values.backups.s3.roleArn }}
- {name: web-identity, mountPath: /web-identity, readOnly: true}
{{- end }}
{{- range .Values.extraVolumeMounts }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* `extraArgs`, and the flags that the variables of `env` stand for, as JSON. */}}
{{- define "lockstep.extraFlags" -}}
{{- $flags := .Values.extraArgs | default list }}
{{- range $variable, $value := .Values.env }}
  {{- if and (hasPrefix "ETCD_" $variable) $value }}
    {{- $flags = append $flags (printf "-%s=%s" (trimPrefix "ETCD" $variable | lower | replace "_" "-") $value) }}
  {{- end }}
{{- end }}
{{- toJson $flags }}
{{- end }}

{{/* Admission policies are stable from Kubernetes 1.30 on. */}}
{{- define "lockstep.rollouts" -}}
{{- $wanted := .Values.rollouts | default "guarded" }}
{{- if and (eq $wanted "guarded") (semverCompare "<1.30.0-0" .Capabilities.KubeVersion.Version) }}manual{{ else }}{{ $wanted }}{{ end }}
{{- end }}

{{/* Not empty for a set of version 0.5.0. OnDelete forbids its default of `rollingUpdate`, which server-side apply cannot remove. */}}
{{- define "lockstep.hasDefaultStrategy" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "lockstep.name" .) }}
  {{- if not (dig "metadata" "annotations" "lockstep/chart" "" .) }}true{{ end }}
{{- end }}
{{- end }}

{{/* Policies have no namespace, so it is in their names. */}}
{{- define "lockstep.policy" -}}
{{ include "lockstep.name" . }}.{{ .Release.Namespace }}.lockstep
{{- end }}
