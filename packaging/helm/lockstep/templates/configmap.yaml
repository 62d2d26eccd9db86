{{- $s3 := .Values.backups.s3 }}
{{- $set := dict "SCHEME" (include "lockstep.scheme" .) "AWS_REGION" $s3.region "AWS_ENDPOINT_URL" $s3.endpoint "AWS_ROLE_ARN" $s3.roleArn }}
{{- $set = merge $set (dict "HTTPS_PROXY" .Values.proxy.https "HTTP_PROXY" .Values.proxy.http "NO_PROXY" .Values.proxy.noProxy) }}
{{- $_ := set $set "LOCKSTEP_S3_CREDENTIALS" ($s3.credentials | replace "secret" "keys") }}
{{- if $s3.roleArn }}
  {{- $_ = set $set "AWS_WEB_IDENTITY_TOKEN_FILE" "/web-identity/token" }}
{{- end }}
{{- if .Values.tls.secret }}
  {{- $set = merge $set (dict "ETCDCTL_CERT" "/tls/tls.crt" "ETCDCTL_KEY" "/tls/tls.key" "ETCDCTL_CACERT" "/tls/ca.crt") }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "lockstep.name" . }}
  annotations:
    lockstep/chart: {{ include "lockstep.chart" . | quote }}
data:
  {{- range $name, $value := merge $set (.Values.env | default dict) }}
  {{- if $value }}
  {{ quote $name }}: {{ quote $value }}
  {{- end }}
  {{- end }}
