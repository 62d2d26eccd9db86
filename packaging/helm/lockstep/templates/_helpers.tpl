{{/* A selector cannot change, so this has no version and is the same as in the manifests of 0.4.0. */}}
{{- define "lockstep.selector" -}}
app.kubernetes.io/name: {{ .Release.Name }}
{{- end }}

{{- define "lockstep.scheme" -}}
{{ if .Values.tls.secret }}https{{ else }}http{{ end }}
{{- end }}

{{- define "lockstep.peers" -}}
{{ .Release.Name }}-peers.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "lockstep.serviceAccount" -}}
{{ .Values.serviceAccount.name | default .Release.Name }}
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

{{- define "lockstep.pod" -}}
serviceAccountName: {{ include "lockstep.serviceAccount" . }}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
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
{{- $repository := required "set image.repository to the name under which you pushed the image" .Values.image.repository -}}
image: {{ printf "%s:%s" $repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{ include "lockstep.restricted" . }}
envFrom:
  - configMapRef: {name: {{ .Release.Name }}}
  - secretRef: {name: {{ .Values.auth.rootSecret | default (print .Release.Name "-root") | quote }}, optional: {{ not .Values.auth.rootSecret }}}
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
{{- range $name, $secret := include "lockstep.secrets" . | fromJson }}
{{- if $secret }}
- {name: {{ $name }}, secret: {secretName: {{ quote $secret }}, defaultMode: 288}}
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

{{/* Where the recovery Jobs put and find backups. */}}
{{- define "lockstep.backupPlace" -}}
{{ .Values.backups.s3.url | default "/backups" | trimSuffix "/" }}
{{- end }}
