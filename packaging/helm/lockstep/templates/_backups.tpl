{{/* Not empty if each pod has a claim for backups. The claims of a running set cannot change, so it decides. */}}
{{- define "lockstep.hasBackupClaims" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (include "lockstep.name" .) }}
  {{- range .spec.volumeClaimTemplates }}
    {{- if eq .metadata.name "backups" }}true{{ end }}
  {{- end }}
{{- else }}
  {{- if and .Values.backups.volume.enabled (not .Values.backups.volume.onDataVolume) }}true{{ end }}
{{- end }}
{{- end }}

{{- define "lockstep.backupFlags" -}}
{{- $backups := .Values.backups }}
{{- if $backups.s3.url }}
- {{ print "--backup-target=" $backups.s3.url | quote }}
{{- range $backups.s3.schedules }}
- --backup-schedule={{ . }}
{{- end }}
{{- end }}
{{- if $backups.volume.enabled }}
- --backup-target=volume=/backups
- --backup-schedule=on-volume:{{ include "lockstep.volumeSchedule" . }}:target=volume
{{- end }}
{{- $has_own_key := regexMatch "\"--backup-(key-file|unencrypted)" (include "lockstep.extraFlags" .) }}
{{- if or $backups.s3.url (and $backups.volume.enabled (not $has_own_key)) }}
- {{ ternary "--backup-unencrypted" "--backup-key-file=/backup-key/key" (empty $backups.keySecret) }}
{{- end }}
{{- end }}

{{/* Turns the cron schedule into an interval that starts with its first time and takes as many backups. */}}
{{- define "lockstep.volumeSchedule" -}}
{{- $volume := .Values.backups.volume }}
{{- $day := 86400 }}
{{- $text := $volume.schedule | lower | trim }}
{{- $every := 0 }}
{{- $offset := 0 }}
{{- if regexMatch "^@every +([0-9.]+[hms])+$" $text }}
  {{- $every = toDate "2006-01-02Z07" "1970-01-01Z" | mustDateModify (trimPrefix "@every" $text | trim) | unixEpoch | max 60 }}
{{- else }}
  {{- $macros := dict "@hourly" "0 * * * *" "@daily" "0 0 * * *" "@midnight" "0 0 * * *" "@weekly" "0 0 * * 0" "@monthly" "0 0 1 * *" "@yearly" "0 0 1 1 *" "@annually" "0 0 1 1 *" }}
  {{- $text = get $macros $text | default $text | replace "?" "*" }}
  {{- range $number, $word := splitList " " "sun mon tue wed thu fri sat" }}
    {{- $text = replace $word (toString $number) $text }}
  {{- end }}
  {{- range $number, $word := splitList " " "jan feb mar apr may jun jul aug sep oct nov dec" }}
    {{- $text = replace $word (add1 $number | toString) $text }}
  {{- end }}
  {{- $fields := regexSplit "\\s+" $text -1 }}
  {{- $counts := list }}
  {{- $firsts := list }}
  {{- range $at, $bounds := list (list 0 59) (list 0 23) (list 1 31) (list 1 12) (list 0 6) }}
    {{- $numbers := list }}
    {{- if eq (len $fields) 5 }}
      {{- $numbers = include "lockstep.cronField" (prepend $bounds (index $fields $at)) | fromJsonArray }}
    {{- end }}
    {{- if not $numbers }}
      {{- fail (printf "backups.volume.schedule is not a cron schedule such as \"17 3 * * *\": %s" $volume.schedule) }}
    {{- end }}
    {{- $counts = append $counts (len $numbers) }}
    {{- $firsts = append $firsts (first $numbers) }}
  {{- end }}
  {{- $offset = add (mul (index $firsts 0) 60) (mul (index $firsts 1) 3600) }}
  {{- $every = div $day (mul (index $counts 0) (index $counts 1)) }}
  {{- if and (eq $every $day) (lt (index $counts 4) 7) }}
    {{- $every = mul $day (div 7 (index $counts 4)) }}
    {{- /* Intervals count from a Thursday. */}}
    {{- $offset = add $offset (mul $day (add (index $firsts 4) 3)) }}
  {{- else if eq $every $day }}
    {{- $every = mul $day (max 1 (div 30 (index $counts 2))) }}
  {{- end }}
{{- end }}
{{- $every = min $every (mul 366 $day) }}
{{- $keep := div (add (mul $volume.keepDays $day) $every -1) $every | min 10000 }}
{{- /* The data volume was sized for the data, and a full one stops the writes. */}}
{{- if not (include "lockstep.hasBackupClaims" .) }}
  {{- $keep = min $keep 2 }}
{{- end }}
{{- printf "every=%s:offset=%s:keep=%d" (toString $every | duration) (mod $offset $every | toString | duration) $keep }}
{{- end }}

{{/* Takes a field of a cron schedule and its bounds. Gives the numbers that it matches as JSON, or none if it is invalid. */}}
{{- define "lockstep.cronField" -}}
{{- $lowest := index . 1 }}
{{- $highest := index . 2 }}
{{- $numbers := list }}
{{- $is_valid := true }}
{{- range splitList "," (first .) }}
  {{- $parts := splitList "/" (replace "*" (printf "%d-%d" $lowest $highest) .) }}
  {{- $ends := splitList "-" (first $parts) }}
  {{- $from := first $ends | atoi }}
  {{- $has_step := gt (len $parts) 1 }}
  {{- $to := ternary $highest (last $ends | atoi) (and $has_step (eq (len $ends) 1)) }}
  {{- if and (regexMatch "^(\\*|[0-9]{1,2}(-[0-9]{1,2})?)(/0?[1-9][0-9]{0,3})?$" .) (le $lowest $from) (le $from $to) (le $to $highest) }}
    {{- $numbers = concat $numbers (untilStep $from (add1 $to | int) (ternary (last $parts | atoi) 1 $has_step)) }}
  {{- else }}
    {{- $is_valid = false }}
  {{- end }}
{{- end }}
{{- ternary (uniq $numbers) list $is_valid | toJson }}
{{- end }}

{{/*
Takes the root and the name of a backup, and gives its claim and its location in a recovery Job as JSON.
A rescue stays on its pod's claim, because a Job cannot mount volumes of two zones.
*/}}
{{- define "lockstep.backupPlace" -}}
{{- $root := first . }}
{{- $file := last . }}
{{- $name := include "lockstep.name" $root }}
{{- $url := $root.Values.backups.s3.url | trimSuffix "/" }}
{{- $place := dict "claim" (print $name "-backups") "location" (print "/backups/" $file) }}
{{- if and (not $url) (regexMatch "^rescue-[0-9]+-r[0-9]+$" $file) (include "lockstep.hasBackupClaims" $root) }}
  {{- $file = printf "backups-%s-%s/%s" $name (index (splitList "-" $file) 1) $file }}
{{- end }}
{{- if regexMatch (printf "^backups-%s-[0-9]+/" $name) $file }}
  {{- $place = dict "claim" (splitList "/" $file | first) "location" (print "/" $file) }}
{{- else if $url }}
  {{- $place = dict "location" (printf "%s/%s" $url $file) }}
{{- end }}
{{- toJson $place }}
{{- end }}

{{/*
The ordinal of the pod whose volume a restore creates. That volume ends up in the zone of the first backup, so it must be that
backup's pod. It must also be among the first three, or they could start an empty cluster before it is up.
*/}}
{{- define "lockstep.restoredPod" -}}
{{- $place := include "lockstep.backupPlace" (list . (first .Values.recovery.restore)) | fromJson }}
{{- $ordinal := $place.claim | default "" | regexFind "[0-9]+$" | atoi }}
{{- ternary $ordinal 0 (lt $ordinal (min 3 .Values.replicas)) }}
{{- end }}
