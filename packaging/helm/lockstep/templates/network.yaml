{{- $name := include "lockstep.name" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
spec:
  selector: { {{- include "lockstep.selector" . -}} }
  ports:
    {{- include "lockstep.clientPorts" . | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  labels: { {{- include "lockstep.selector" . }}, app.kubernetes.io/component: peers}
spec:
  clusterIP: None
  # Members must find each other before they can become ready.
  publishNotReadyAddresses: true
  selector: { {{- include "lockstep.selector" . -}} }
  ports:
    {{- include "lockstep.clientPorts" . | nindent 4 }}
    - {name: peer, port: 2380}
    - {name: metrics, port: 2381}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}
spec:
  podSelector:
    matchLabels: { {{- include "lockstep.selector" . -}} }
  ingress:
    - ports: [{port: 2380}]
      from:
        - podSelector:
            matchLabels: { {{- include "lockstep.selector" . -}} }
    - ports:
        - port: 2379
        {{- range .Values.extraPorts }}
        - port: {{ int . }}
        {{- end }}
      from:
        - podSelector: {}
        {{- range .Values.networkPolicy.clients }}
        - {{ toJson . }}
        {{- end }}
    - ports: [{port: 2381}]
{{- end }}
