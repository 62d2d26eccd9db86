{{- /* Renders nothing. It refuses what values.schema.json cannot, and says what to do instead. */ -}}
{{- $name := include "lockstep.name" . }}
{{- $backups := .Values.backups }}
{{- $s3 := $backups.s3 }}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,39}$" $name) }}
  {{- fail (printf "the name %s goes into host names: choose a release name or fullnameOverride of up to 40 lowercase letters, digits and dashes, starting with a letter" $name) }}
{{- end }}
{{- /* The schema of 0.5.0 refuses `enabled`, so values that have it were written for a later chart. */}}
{{- if and (ne $name .Release.Name) (not .Values.fullnameOverride) (not (hasKey .Values "enabled")) (include "lockstep.isOffline" .) }}
  {{- fail (printf "helm template cannot see what this subchart's cluster is called, and another name would start an empty one: set fullnameOverride=%s if it began with the chart of 0.5.0, and otherwise fullnameOverride=%s" .Release.Name $name) }}
{{- end }}
{{- /* .Release is the only object that all copies of the chart share. */}}
{{- $chart := include "lockstep.chart" . }}
{{- with get .Release (print "lockstep/" $name) }}
  {{- fail (printf "the clusters of %s and %s would both be called %s: set another fullnameOverride for the new one" . $chart $name) }}
{{- end }}
{{- $_ := set .Release (print "lockstep/" $name) $chart }}
{{- if hasKey (.Values.podLabels | default dict) "app.kubernetes.io/name" }}
  {{- fail "app.kubernetes.io/name selects the pods and cannot change: remove it from podLabels" }}
{{- end }}

{{- $own := "name|data-dir|config-file|shards|join|listen-(client|peer|metrics)-urls|advertise-client-urls|initial-(cluster|cluster-state|advertise-peer-urls)" }}
{{- range include "lockstep.extraFlags" . | fromJsonArray }}
  {{- if hasPrefix "--force-new-cluster" . }}
    {{- fail "--force-new-cluster would make every pod a cluster of its own: use recovery.rescue and recovery.restore" }}
  {{- else if regexMatch (printf "^--(%s)(=|$)" $own) . }}
    {{- fail (printf "%s conflicts with the flags that the chart sets: remove it from extraArgs and env" (splitList "=" . | first)) }}
  {{- else if and $backups.volume.enabled $backups.keySecret (regexMatch "^--backup-(key-file|unencrypted)" .) (ne . "--backup-key-file=/backup-key/key") }}
    {{- fail (printf "a member has one key for all backups, so %s conflicts with backups.keySecret: remove one, or set backups.volume.enabled=false" .) }}
  {{- end }}
{{- end }}
{{- range $variable := list "ETCD_BACKUP_TARGET" "ETCD_BACKUP_SCHEDULE" }}
  {{- if and $backups.volume.enabled (get ($.Values.env | default dict) $variable) }}
    {{- fail (printf "the flags of backups.volume would hide env.%s: pass it in extraArgs instead" $variable) }}
  {{- end }}
{{- end }}
{{- range $s3.schedules }}
  {{- if and $s3.url $backups.volume.enabled (hasPrefix "on-volume:" .) }}
    {{- fail "the schedule of backups.volume is called on-volume: choose another name in backups.s3.schedules" }}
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
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
  {{- if and (dig "metadata" "annotations" "lockstep/replicas" "" .) (include "lockstep.owns" (list $ .)) (ne .metadata.name $name) }}
    {{- fail (printf "the name %s would replace the cluster %s with an empty one: set fullnameOverride=%s" $name .metadata.name .metadata.name) }}
  {{- end }}
{{- end }}
{{- with lookup "v1" "ConfigMap" .Release.Namespace $name }}
  {{- $scheme := dig "data" "SCHEME" "" . }}
  {{- if and $scheme (ne $scheme (include "lockstep.scheme" $)) (not $recovery.restore) }}
    {{- fail (printf "the members know each other by %s URLs and would lose their quorum: switch TLS on or off together with recovery.restore" $scheme) }}
  {{- end }}
{{- end }}
{{- $rollouts := include "lockstep.rollouts" . }}
{{- $is_guarded := false }}
{{- if eq $rollouts "guarded" }}
  {{- $is_guarded = include "lockstep.hasPolicy (without the right to manage admission policies, set rollouts=manual; Helm 4: with --server-side=false)" . }}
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

  {{- /* A release that has no backup yet, and has not asked for more than the default, only gets the warning of NOTES.txt. */}}
  {{- $volume := $backups.volume }}
  {{- if and $volume.enabled (not $volume.onDataVolume) (not (include "lockstep.hasBackupClaims" $)) }}
    {{- $cron_job := lookup "batch/v1" "CronJob" $.Release.Namespace (print $name "-backup") }}
    {{- if or (dig "status" "lastSuccessfulTime" "" $cron_job) (gt (int $volume.keepDays) 7) }}
      {{- fail (printf "the pods have no volumes for backups, so they would keep two backups on their data volumes instead of %d days of them: add the volumes (see \"Upgrade from the chart of 0.5.0\" in docs/operations/kubernetes.md), or use backups.s3 with backups.volume.enabled=false, or accept it with backups.volume.onDataVolume=true" (int $volume.keepDays)) }}
    {{- end }}
  {{- end }}

  {{- /* Helm changes the set before it creates the policies, so they do not guard the start of that rollout. */}}
  {{- if not (or $is_guarded (eq $rollouts "manual") $.Values.paused) }}
    {{- $down := list }}
    {{- range until (int .spec.replicas) }}
      {{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name .) }}
      {{- $is_ready := false }}
      {{- range dig "status" "conditions" list $pod }}
        {{- $is_ready = or $is_ready (and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp)) }}
      {{- end }}
      {{- if not $is_ready }}
        {{- $down = append $down (printf "%s-%d" $name .) }}
      {{- end }}
    {{- end }}
    {{- /* A rollout starts with the last pod and waits for it. If all are down, there is no quorum to lose. */}}
    {{- if and (without $down $last) (lt (len $down) (int .spec.replicas)) }}
      {{- $flag := ternary "" " (Helm 4: with --server-side=false)" (empty (include "lockstep.hasDefaultStrategy" $)) }}
      {{- fail (printf "a rollout would stop another member while %s is not ready: wait for it, or set rollouts=manual%s and restart the pods yourself" (join " and " $down) $flag) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* If the lookup is forbidden, Helm's error shows this name and nothing else of ours. */}}
{{- define "lockstep.hasPolicy (without the right to manage admission policies, set rollouts=manual; Helm 4: with --server-side=false)" }}
  {{- if lookup "admissionregistration.k8s.io/v1" "ValidatingAdmissionPolicyBinding" "" (print "ready." (include "lockstep.policy" .)) }}true{{ end }}
{{- end }}
