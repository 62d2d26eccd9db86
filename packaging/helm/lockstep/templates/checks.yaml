{{- /* Renders nothing. It refuses what values.schema.json cannot, and says what to do instead. */ -}}
{{- $name := .Release.Name }}
{{- $backups := .Values.backups }}
{{- $s3 := $backups.s3 }}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,39}$" $name) }}
  {{- fail "the release's name goes into host names: use up to 40 lowercase letters, digits and dashes, starting with a letter" }}
{{- end }}

{{- $own := "name|data-dir|config-file|shards|join|listen-(client|peer|metrics)-urls|advertise-client-urls|initial-(cluster|cluster-state|advertise-peer-urls)" }}
{{- $flags := .Values.extraArgs | default list }}
{{- range $variable, $_ := .Values.env }}
  {{- if hasPrefix "ETCD_" $variable }}
    {{- $flags = append $flags (trimPrefix "ETCD" $variable | lower | replace "_" "-" | print "-") }}
  {{- end }}
{{- end }}
{{- range $flags }}
  {{- if hasPrefix "--force-new-cluster" . }}
    {{- fail "--force-new-cluster would make every pod a cluster of its own: use recovery.rescue and recovery.restore" }}
  {{- else if regexMatch (printf "^--(%s)(=|$)" $own) . }}
    {{- fail (printf "%s conflicts with the flags that the chart sets: remove it from extraArgs and env" (splitList "=" . | first)) }}
  {{- end }}
{{- end }}

{{- if and $backups.keySecret $backups.unencrypted }}
  {{- fail "backups.keySecret and backups.unencrypted contradict each other: set only one" }}
{{- end }}
{{- if and (or $s3.url (and .Values.encryption.secret $backups.volume.enabled)) (not (or $backups.keySecret $backups.unencrypted)) }}
  {{- fail "backups would be in clear text: set backups.keySecret, or backups.unencrypted=true" }}
{{- end }}
{{- if ne (empty $s3.url) (empty $s3.credentials) }}
  {{- fail "set both backups.s3.url and backups.s3.credentials (web-identity, container, instance or secret), or neither" }}
{{- end }}
{{- range $credentials, $field := dict "web-identity" "roleArn" "secret" "secret" }}
  {{- if eq (eq $s3.credentials $credentials) (empty (get $s3 $field)) }}
    {{- fail (printf "set both backups.s3.credentials=%s and backups.s3.%s, or neither" $credentials $field) }}
  {{- end }}
{{- end }}
{{- if and $s3.url (not (or $s3.region $s3.endpoint)) }}
  {{- fail "set backups.s3.region, or backups.s3.endpoint for a server other than AWS" }}
{{- end }}
{{- $encryption := .Values.encryption }}
{{- if and (or $encryption.previousKey $encryption.disable (ne $encryption.key "key")) (not $encryption.secret) }}
  {{- fail "encryption.key, previousKey and disable need encryption.secret: set that too" }}
{{- end }}

{{- $recovery := .Values.recovery }}
{{- if or $recovery.rescue $recovery.restore }}
  {{- if not .Values.paused }}
    {{- fail "recovery needs stopped pods: set paused=true, or set recovery.rescue and recovery.restore to null" }}
  {{- else if and $recovery.rescue $recovery.restore }}
    {{- fail "let the Jobs of recovery.rescue succeed, and set it to null when you set recovery.restore" }}
  {{- else if not (or $s3.url $backups.volume.enabled) }}
    {{- fail "recovery needs a place for backups: set backups.s3.url or backups.volume.enabled" }}
  {{- end }}
{{- end }}

{{- /* `helm template` sees no running cluster, so it passes the following. */ -}}
{{- with lookup "v1" "ConfigMap" .Release.Namespace $name }}
  {{- $scheme := dig "data" "SCHEME" "" . }}
  {{- if and $scheme (ne $scheme (include "lockstep.scheme" $)) (not $recovery.restore) }}
    {{- fail (printf "the members know each other by %s URLs and would lose their quorum: switch TLS on or off together with recovery.restore" $scheme) }}
  {{- end }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $before := max .spec.replicas (dig "metadata" "annotations" "lockstep/replicas" "0" .) }}
  {{- $last := printf "%s-%d" $name (sub $before 1) }}
  {{- $is_removed := and (eq (int64 $.Values.replicas) (sub $before 1)) (eq $.Values.removedMember $last) }}
  {{- if and (lt (int64 $.Values.replicas) $before) (not $is_removed) (not $recovery.restore) }}
    {{- fail (printf "stopped members count towards the quorum: run `lockstep member remove` for %s, then set replicas=%d and removedMember=%s" $last (sub $before 1) $last) }}
  {{- end }}
  {{- if and (gt (int64 $.Values.replicas) $before) $.Values.removedMember }}
    {{- fail "removedMember is left from scaling down, and would let the next attempt pass unchecked: set it to \"\"" }}
  {{- end }}
  {{- if and .spec.replicas (or $recovery.rescue $recovery.restore) }}
    {{- fail "the pods are running: upgrade with only paused=true first, and wait until they are gone" }}
  {{- end }}
{{- end }}
