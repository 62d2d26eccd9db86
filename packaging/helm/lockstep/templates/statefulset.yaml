{{- $name := include "lockstep.name" . }}
{{- $scheme := include "lockstep.scheme" . }}
{{- $peers := include "lockstep.peers" . }}
{{- $has_backup_claims := include "lockstep.hasBackupClaims" . }}
{{- /* Further pods join these, so the list stays as it is when the set grows. */}}
{{- $first := list }}
{{- range until (min 3 .Values.replicas | int) }}
  {{- $first = append $first (printf "%s-%d=%s://%s-%d.%s:2380" $name . $scheme $name . $peers) }}
{{- end }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { {{- include "lockstep.selector" . -}} }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  annotations:
    lockstep/chart: {{ include "lockstep.chart" . | quote }}
    lockstep/replicas: {{ int .Values.replicas | quote }}
spec:
  replicas: {{ ternary 0 (int .Values.replicas) .Values.paused }}
  serviceName: {{ $name }}-peers
  # No pod is ready without a quorum, so none may wait for another to be ready.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  updateStrategy:
    {{- if eq (include "lockstep.rollouts" .) "manual" }}
    type: OnDelete
    {{- if include "lockstep.hasDefaultStrategy" . }}
    rollingUpdate: null
    {{- end }}
    {{- else }}
    type: RollingUpdate
    # Without this, a pod that is deleted during a rollout may come back with the old template.
    rollingUpdate: {partition: 0}
    {{- end }}
  selector:
    matchLabels: { {{- include "lockstep.selector" . -}} }
  template:
    metadata:
      labels:
        {{- include "lockstep.selector" . | nindent 8 }}
        {{- range $key, $value := .Values.podLabels }}
        {{ quote $key }}: {{ quote $value }}
        {{- end }}
      annotations:
        # A changed variable restarts the pods.
        lockstep/variables: {{ (include (print .Template.BasePath "/configmap.yaml") . | fromYaml).data | toJson | sha256sum | quote }}
        {{- range $key, $value := .Values.podAnnotations }}
        {{ quote $key }}: {{ quote $value }}
        {{- end }}
    spec:
      {{- include "lockstep.pod" . | nindent 6 }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: { {{- include "lockstep.selector" . -}} }
      {{- if ne .Values.zones.spread "none" }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          {{- if eq .Values.zones.spread "required" }}
          whenUnsatisfiable: DoNotSchedule
          # With fewer zones, one of them would hold a majority.
          minDomains: {{ min 3 .Values.replicas }}
          {{- else }}
          whenUnsatisfiable: ScheduleAnyway
          {{- end }}
          labelSelector:
            matchLabels: { {{- include "lockstep.selector" . -}} }
      {{- end }}
      containers:
        - name: lockstep
          {{- include "lockstep.container" . | nindent 10 }}
            # Kubernetes copies this label from the node since version 1.35. Before that it is empty.
            - {name: ETCD_ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
          command:
            {{- toYaml .Values.command | nindent 12 }}
            - --name=$(POD)
            - --data-dir=/var/lib/lockstep/data
            - --listen-client-urls={{ $scheme }}://0.0.0.0:2379
            - --listen-peer-urls={{ $scheme }}://0.0.0.0:2380
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --advertise-client-urls={{ $scheme }}://$(POD).{{ $peers }}:2379
            - --initial-advertise-peer-urls={{ $scheme }}://$(POD).{{ $peers }}:2380
            - --initial-cluster-state=auto
            - --join={{ $scheme }}://{{ $peers }}:2379
            - --initial-cluster={{ join "," $first }}
            {{- if .Values.tls.secret }}
            {{- range list "" "peer-" }}
            - --{{ . }}cert-file=/tls/tls.crt
            - --{{ . }}key-file=/tls/tls.key
            - --{{ . }}trusted-ca-file=/tls/ca.crt
            {{- end }}
            - {{ print "--peer-cert-allowed-cn=" .Values.tls.commonName | quote }}
            {{- end }}
            {{- if .Values.encryption.secret }}
            - --encryption-key-file=/encryption/{{ .Values.encryption.key }}
            {{- end }}
            {{- if .Values.encryption.disable }}
            - --disable-encryption
            {{- end }}
            {{- with .Values.encryption.previousKey }}
            - --previous-encryption-key-file=/encryption/{{ . }}
            {{- end }}
            {{- with include "lockstep.backupFlags" . | trim }}
            {{- nindent 12 . }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 900
          # /livez needs no quorum, because a restart would not bring one back.
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/lockstep}
            {{- if $has_backup_claims }}
            - {name: backups, mountPath: /backups}
            {{- else if .Values.backups.volume.enabled }}
            - {name: data, mountPath: /backups, subPath: backups}
            {{- end }}
            {{- include "lockstep.mounts" . | indent 12 }}
      {{- with include "lockstep.volumes" . }}
      volumes:
        {{- indent 8 . }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "lockstep.claim" .Values.storage | nindent 8 }}
    {{- if $has_backup_claims }}
    - metadata:
        name: backups
      spec:
        {{- include "lockstep.claim" .Values.backups.volume | nindent 8 }}
    {{- end }}
