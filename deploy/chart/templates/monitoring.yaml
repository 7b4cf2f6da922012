{{- $labels := dict "labels" .Values.monitoring.labels }}
{{- $metadata := mergeOverwrite (include "chronik.metadata" (list . "") | fromYaml) $labels }}
{{- if .Values.monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{- toYaml $metadata | nindent 2 }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "chronik.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: admin
      path: /metrics
      authorization:
        credentials: { name: {{ include "chronik.secret" . | quote }}, key: metrics-key }
      # A pod's address changes at each restart.
      relabelings: [{ action: replace, sourceLabels: [namespace, pod], separator: /, targetLabel: instance }]
      {{- with .Values.tls.existingSecret }}
      scheme: https
      tlsConfig:
        serverName: {{ $metadata.name }}.{{ $.Release.Namespace }}.svc
        ca: { secret: { name: {{ $.Values.tls.caSecret | default . | quote }}, key: ca.crt } }
      {{- else }}
      {{- if .Values.external.tlsSecret }}
      # The admin port presents the node's only certificate.
      scheme: https
      tlsConfig: { serverName: {{ replace "{node}" "0" .Values.external.host | quote }} }
      {{- end }}
      {{- end }}
{{- end }}
{{- if .Values.monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- toYaml $metadata | nindent 2 }}
spec: {{- .Files.Get "generated/alerts.json" | fromJson | toYaml | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
{{- $own := dict "name" (print $metadata.name "-dashboard") }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- merge $own $metadata (dict "labels" (dict "grafana_dashboard" "1")) | toYaml | nindent 2 }}
data:
  chronik-effect.json: {{ .Files.Get "generated/grafana.json" | toJson }}
{{- end }}
