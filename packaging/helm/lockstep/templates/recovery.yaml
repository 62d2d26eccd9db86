{{- /* Takes the root, the Job's name, the ordinal of its data volume, its other claims, and the words after `lockstep backup`. */}}
{{- define "lockstep.recoveryJob" }}
{{- $root := .root }}
{{- $name := include "lockstep.name" $root }}
{{- $backups := $root.Values.backups }}
{{- $common := print $name "-backups" }}
{{- $is_rescue := eq (first .words) "create" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ .job }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{ $root.Values.podLabels | default dict | toJson }}
    spec:
      restartPolicy: Never
      {{- include "lockstep.pod" $root | nindent 6 }}
      containers:
        - name: recovery
          {{- include "lockstep.container" $root | nindent 10 }}
          command:
            {{- concat (list "lockstep" "backup") .words | toYaml | nindent 12 }}
            - --data-dir=/var/lib/lockstep/data
            {{- if $root.Values.encryption.secret }}
            - --encryption-key-file=/encryption/{{ $root.Values.encryption.key }}
            {{- end }}
            {{- if and $root.Values.encryption.previousKey $is_rescue }}
            - --previous-encryption-key-file=/encryption/{{ $root.Values.encryption.previousKey }}
            {{- end }}
            {{- if $backups.keySecret }}
            {{- /* Not --backup-key-file: image.tag may name 0.5.0, which lacks it here. */}}
            - --encrypt-key-file=/backup-key/key
            {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/lockstep}
            {{- range .claims }}
            - {name: {{ . }}, mountPath: /{{ ternary "backups" . (eq . $common) }}}
            {{- end }}
            {{- include "lockstep.mounts" $root | indent 12 }}
        {{- if and $is_rescue (has $common .claims) }}
        # Scheduled backups on the data volume would be deleted with it.
        - name: copy
          image: {{ quote $backups.volume.pruneImage }}
          command: [cp, -R, /scheduled/., /backups]
          {{- include "lockstep.restricted" $root | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /scheduled, subPath: backups}
            - {name: {{ $common }}, mountPath: /backups}
        {{- end }}
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data-{{ $name }}-{{ .ordinal }}}}
        {{- range .claims }}
        - {name: {{ . }}, persistentVolumeClaim: {claimName: {{ . }}}}
        {{- end }}
        {{- include "lockstep.volumes" $root | indent 8 }}
{{- end }}

{{- /* Takes a name, and `storage` or `backups.volume`. A claim that no pod uses may never be bound, so a new one comes with its Job. */}}
{{- define "lockstep.recoveryClaim" }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ first . }}
  annotations: {helm.sh/resource-policy: keep, argocd.argoproj.io/sync-options: Prune=false}
spec:
  {{- include "lockstep.claim" (last .) | nindent 2 }}
{{- end }}

{{- $name := include "lockstep.name" . }}
{{- $claims := list }}

{{- range .Values.recovery.rescue }}
{{- /* With the revision in its name, no rescue replaces an earlier one. */}}
{{- $job := printf "rescue-%d-r%d" (int .) $.Release.Revision }}
{{- $place := include "lockstep.backupPlace" (list $ $job) | fromJson }}
{{- $claims = append $claims $place.claim }}
{{- $words := list "create" $place.location }}
{{- include "lockstep.recoveryJob" (dict "root" $ "job" $job "ordinal" (int .) "claims" (list $place.claim | compact) "words" $words) }}
{{- end }}

{{- if .Values.recovery.restore }}
{{- $ordinal := include "lockstep.restoredPod" . }}
{{- $pod := printf "%s-%s" $name $ordinal }}
{{- with lookup "v1" "PersistentVolumeClaim" .Release.Namespace (print "data-" $pod) }}
  {{- if not (include "lockstep.owns" (list $ .)) }}
    {{- fail (printf "the restore creates the volume of %s: rescue it if it has data, and then delete the claim data-%s" $pod $pod) }}
  {{- end }}
{{- end }}
{{- $words := list "restore" }}
{{- range .Values.recovery.restore }}
  {{- $place := include "lockstep.backupPlace" (list $ .) | fromJson }}
  {{- $words = append $words $place.location }}
  {{- $claims = append $claims $place.claim }}
  {{- if and $place.claim (lookup "apps/v1" "StatefulSet" $.Release.Namespace $name) }}
    {{- if not (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $place.claim) }}
      {{- fail (printf "%s would be on the claim %s, which does not exist: a backup on a pod's volume is called backups-%s-N/FILE" . $place.claim $name) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- /* The pod needs both of its volumes in one zone. */}}
{{- if lookup "v1" "PersistentVolumeClaim" .Release.Namespace (print "backups-" $pod) }}
  {{- $claims = append $claims (print "backups-" $pod) }}
{{- end }}
{{- $url := printf "%s://%s.%s:2380" (include "lockstep.scheme" .) $pod (include "lockstep.peers" .) }}
{{- $words = concat $words (list (print "--name=" $pod) (print "--initial-advertise-peer-urls=" $url)) }}
{{- include "lockstep.recoveryJob" (dict "root" . "job" "restore" "ordinal" $ordinal "claims" (compact $claims | uniq) "words" $words) }}
{{- include "lockstep.recoveryClaim" (list (print "data-" $pod) .Values.storage) }}
{{- end }}

{{- $common := print $name "-backups" }}
{{- $live := lookup "v1" "PersistentVolumeClaim" .Release.Namespace $common }}
{{- /* Version 0.5.0 has this claim too, and Helm 3 cannot roll back to it once the claim has left the release. */}}
{{- $is_in_use := and (eq (dig "status" "phase" "" $live) "Bound") (not (dig "metadata" "deletionTimestamp" "" $live)) }}
{{- /* GitOps would delete it, and cannot see whether it exists. */}}
{{- $may_exist := and .Values.backups.volume.enabled .Values.backups.volume.onDataVolume (include "lockstep.isOffline" .) }}
{{- if or (has $common $claims) $may_exist (and $is_in_use (include "lockstep.owns" (list . $live))) }}
{{- include "lockstep.recoveryClaim" (list $common .Values.backups.volume) }}
{{- end }}
