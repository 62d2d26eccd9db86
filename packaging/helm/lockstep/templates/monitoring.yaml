{{- $monitoring := .Values.monitoring }}
{{- $job := $monitoring.job | default (include "lockstep.name" .) }}
{{- if $monitoring.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "lockstep.name" . }}
  labels: {{ $monitoring.labels | default dict | toJson }}
spec:
  selector:
    matchLabels: { {{- include "lockstep.selector" . }}, app.kubernetes.io/component: peers}
  endpoints:
    - port: metrics
      interval: {{ $monitoring.interval }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ quote $job }}}
        # A pod keeps its name when its address changes.
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if $monitoring.prometheusRule }}
{{- $selector := printf "job=%q" $job }}
{{- /* The operator labels a ServiceMonitor's targets so, and another namespace may have the same job. */}}
{{- if $monitoring.serviceMonitor }}
{{- $selector = printf "%s,namespace=%q" $selector .Release.Namespace }}
{{- end }}
{{- $groups := required "files/alerts.yml has no rules: use the packaged chart" (.Files.Get "files/alerts.yml" | fromYaml).groups }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "lockstep.name" . }}
  labels: {{ $monitoring.labels | default dict | toJson }}
spec:
  groups:
    {{- /* The other group would report releases that have chosen no rules, or have an older chart's. */}}
    {{- toYaml (slice $groups 0 1) | replace "job=\"lockstep\"" $selector | nindent 4 }}
{{- end }}
