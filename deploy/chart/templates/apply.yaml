{{- if and .Values.apply (not .Values.maintenance) }}
{{- $job := .Values.applyJob | default dict }}
{{- $values := include "chronik.jobValues" . | fromJson }}
apiVersion: v1
kind: ConfigMap
metadata: {{- include "chronik.metadata" (list . "-apply") | nindent 2 }}
{{- if not (kindIs "string" .Values.apply) }}
{{- /* Helm reads numbers as floats, which rounds the largest long up. */}}
data:
  apply.yaml: {{ toYaml .Values.apply | replace "9223372036854776000" "9223372036854775807" | quote }}
{{- else if regexMatch "[\\x00\\x{FFFD}]" .Values.apply }}
# The text is not UTF-8.
binaryData:
  apply.yaml: {{ b64enc .Values.apply | quote }}
{{- else }}
data:
  apply.yaml: {{ quote .Values.apply }}
{{- end }}
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "chronik.metadata" (list . "-apply") | nindent 2 }}
  annotations:
    # A rollback applies nothing, because an earlier document may have a shorter retention or fewer topics.
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-weight: "5"
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
spec:
  {{- include "chronik.job" . | nindent 2 }}
      automountServiceAccountToken: false
      containers:
        - name: apply
          {{- include "chronik.container" (list . $values) | nindent 10 }}
            - { name: apply, mountPath: /etc/chronik/apply, readOnly: true }
          command:
            - sh
            - -c
            # Without Helm, this Job starts together with the nodes.
            - |
              for attempt in $(seq 30); do chronik-effect topic list --timeout 5 >/dev/null && break; sleep 5; done
              exec chronik-effect apply "$@"
            - apply.sh
          args: [/etc/chronik/apply/apply.yaml{{ if $job.prune }}, --prune{{ end }}{{ if $job.allowDeletion }}, --yes{{ end }}]
          env: {{- include "chronik.jobEnv" . | nindent 12 }}
          {{- with $job.secrets }}
          envFrom:
            {{- range . }}
            - secretRef: { name: {{ quote . }} }
            {{- end }}
          {{- end }}
      volumes: {{- include "chronik.volumes" (list . $values false) | nindent 8 }}
        - name: apply
          projected:
            defaultMode: 288
            sources:
              - configMap: { name: {{ include "chronik.name" . }}-apply }
              {{- range $job.secrets }}
              - secret: { name: {{ quote . }} }
              {{- end }}
{{- end }}
