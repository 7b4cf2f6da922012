{{/* No value changes the name, because a new name would start an empty cluster on new volumes. */}}
{{- define "chronik.name" -}}
{{ .Release.Name }}{{ if not .Chart.IsRoot }}-{{ .Chart.Name }}{{ end }}
{{- end }}

{{- define "chronik.domain" -}}
{{ include "chronik.name" . }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "chronik.secret" -}}
{{ .Values.existingSecret | default (printf "%s-keys" (include "chronik.name" .)) }}
{{- end }}

{{/* With --reuse-values, a release of an older chart lacks the section. */}}
{{- define "chronik.serviceAccount" -}}
{{- $account := .Values.serviceAccount | default dict -}}
{{ $account.name | default (dig "create" true $account | ternary (printf "%s-node" (include "chronik.name" .)) "default") }}
{{- end }}

{{/* Not empty unless the values turn logins off. */}}
{{- define "chronik.hasLogins" -}}
{{ if ne (toJson (.Values.auth).enabled) "false" }}true{{ end }}
{{- end }}

{{- define "chronik.protocol" -}}
{{ if include "chronik.hasLogins" . }}SASL_{{ end }}{{ if .Values.tls.existingSecret }}SSL{{ else }}PLAINTEXT{{ end }}
{{- end }}

{{- define "chronik.labels" -}}
app.kubernetes.io/name: chronik-effect
app.kubernetes.io/instance: {{ include "chronik.name" . | quote }}
{{- end }}

{{- define "chronik.selector" -}}
{{ include "chronik.labels" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* Takes the root context and the suffix of the name. Ends with the labels, so that a caller can add more. */}}
{{- define "chronik.metadata" -}}
name: {{ print (include "chronik.name" (first .)) (last .) | quote }}
namespace: {{ (first .).Release.Namespace | quote }}
labels: {{- include "chronik.labels" (first .) | nindent 2 }}
{{- end }}

{{/* The broker configs with flat keys and text values. "--set config.a.b=1" creates nested maps. */}}
{{- define "chronik.config" -}}
{{ include "chronik.flatten" (list "" .Values.config) }}
{{- end }}

{{- define "chronik.flatten" -}}
{{- range $key, $value := last . }}
{{- if kindIs "map" $value }}
{{ include "chronik.flatten" (list (print (first $) $key ".") $value) }}
{{- else if or (kindIs "string" $value) (kindIs "slice" $value) }}
{{ first $ }}{{ $key }}: {{ join "," $value | quote }}
{{- else if not (kindIs "invalid" $value) }}
{{- /* Helm reads numbers as floats, which rounds the largest long up. */}}
{{ first $ }}{{ $key }}: {{ toJson $value | replace "9223372036854776000" "9223372036854775807" | quote }}
{{- end }}
{{- end }}
{{- end }}

{{/* What the hook compares with the previous installation. */}}
{{- define "chronik.guarded" -}}
replicas: {{ .Values.replicas }}
fixed:
  auth.enabled: {{ not (empty (include "chronik.hasLogins" .)) }}
  The use of tls.existingSecret: {{ not (empty .Values.tls.existingSecret) }}
  existingSecret: {{ include "chronik.secret" . | quote }}
{{- $retention := dict }}
{{- range $key, $value := include "chronik.config" . | fromYaml }}
{{- if regexMatch "^((log|offsets|archive)\\.retention\\.(ms|minutes|hours|bytes)|log\\.cleanup\\.policy)$" $key }}
{{- $_ := set $retention $key $value }}
{{- end }}
{{- end }}
retention: {{ toJson $retention }}
{{- end }}

{{/* Annotations for objects that have the release's labels but are not in its manifest, which Argo CD would prune. */}}
{{- define "chronik.kept" -}}
argocd.argoproj.io/compare-options: IgnoreExtraneous
argocd.argoproj.io/sync-options: Prune=false,Delete=false
{{- end }}

{{- define "chronik.storage" -}}
{{ .Values.storage.size }}{{ with .Values.storage.className }} of class {{ . }}{{ end }}
{{- end }}

{{- define "chronik.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion | toJson | trimAll "\"" }}
{{- end }}

{{- define "chronik.externalProtocol" -}}
{{ include "chronik.protocol" . | replace "PLAINTEXT" (empty .Values.external.tlsSecret | ternary "PLAINTEXT" "SSL") }}
{{- end }}

{{- define "chronik.caFile" -}}
/etc/chronik/{{ empty .Values.tls.caSecret | ternary "tls" "ca" }}/ca.crt
{{- end }}

{{/* Not empty if the nodes take their racks from their zones. */}}
{{- define "chronik.usesZones" -}}
{{ if and (dig "enabled" true (.Values.zones | default dict)) (not (hasKey (include "chronik.config" . | fromYaml) "broker.rack")) }}true{{ end }}
{{- end }}

{{/* The values as the Jobs' pods see them. */}}
{{- define "chronik.jobValues" -}}
{{- $values := omit .Values "apply" "affinity" "env" "extraVolumes" "extraVolumeMounts" }}
{{- $_ := set $values "resources" (fromYaml "{ requests: { cpu: 50m, memory: 128Mi }, limits: { memory: 512Mi } }") }}
{{- range $key, $value := .Values.hooks }}
{{- $_ := set $values $key $value }}
{{- end }}
{{- toJson $values }}
{{- end }}

{{/* Takes the values and the chart's own labels. Ends within the spec, so that a caller can add more. */}}
{{- define "chronik.pod" -}}
{{- $values := first . -}}
metadata:
  labels: {{ merge (last . | fromYaml) ($values.podLabels | default dict) | toJson }}
  {{- with $values.podAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  # A Service named "chronik-admin" would otherwise set CHRONIK_ADMIN_PORT.
  enableServiceLinks: false
  securityContext: {{ toJson $values.podSecurityContext }}
  {{- range $key := list "nodeSelector" "tolerations" "priorityClassName" }}
  {{- with get $values $key }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- with $values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ quote . }}
    {{- end }}
  {{- end }}
{{- end }}

{{/* Takes the root context, the values, and whether the Secrets may be missing. */}}
{{- define "chronik.volumes" -}}
{{- $values := index . 1 -}}
- { name: tmp, emptyDir: {} }
{{- range $name, $secret := dict "keys" (include "chronik.secret" (first .)) "tls" $values.tls.existingSecret "tls-ca" $values.tls.caSecret }}
{{- if $secret }}
- name: {{ $name }}
  secret: { secretName: {{ quote $secret }}, defaultMode: 288, optional: {{ last $ }} }
{{- end }}
{{- end }}
{{- range $values.extraVolumes }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* Takes the root context and the values. Ends with the mounts, so that a caller can add more. */}}
{{- define "chronik.container" -}}
{{- $values := last . -}}
image: {{ include "chronik.image" (first .) | quote }}
imagePullPolicy: {{ $values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: { allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }
resources: {{ toJson $values.resources }}
volumeMounts:
  - { name: tmp, mountPath: /tmp }
  - { name: keys, mountPath: /etc/chronik/keys, readOnly: true }
  {{- if $values.tls.existingSecret }}
  - { name: tls, mountPath: /etc/chronik/tls, readOnly: true }
  {{- end }}
  {{- if $values.tls.caSecret }}
  - { name: tls-ca, mountPath: /etc/chronik/ca, readOnly: true }
  {{- end }}
  {{- range $values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{/* A Job's spec. Ends within the pod's spec. */}}
{{- define "chronik.job" -}}
backoffLimit: 0
ttlSecondsAfterFinished: 86400
template:
  {{- include "chronik.pod" (list (include "chronik.jobValues" . | fromJson) (include "chronik.labels" .)) | nindent 2 }}
    {{- with (.Values.hooks).affinity }}
    affinity: {{ toJson . }}
    {{- end }}
    restartPolicy: Never
    # A hook that Helm replaces must not work against its successor.
    terminationGracePeriodSeconds: 1
{{- end }}

{{- define "chronik.jobEnv" -}}
{{- $bootstrap := list }}
{{- range until (int (min 3 .Values.replicas)) }}
{{- $bootstrap = append $bootstrap (printf "%s-%d.%s:9092" (include "chronik.name" $) . (include "chronik.domain" $)) }}
{{- end -}}
- { name: CHRONIK_BOOTSTRAP_SERVER, value: {{ join "," $bootstrap | quote }} }
{{- include "chronik.clientEnv" . }}
{{- range (.Values.hooks).env }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* Takes the root context and a broker config. Returns its value on the internal listener, or "?" if the values hide it. */}}
{{- define "chronik.internalConfig" -}}
{{- $found := dict }}
{{- range (first .).Values.env }}
{{- $_ := set $found (trimPrefix "CHRONIK_BROKER_" .name | replace "_" "." | lower) (hasKey . "valueFrom" | ternary "?" .value) }}
{{- end }}
{{- range $key, $value := include "chronik.config" (first .) | fromYaml }}
{{- $_ := set $found (lower $key) $value }}
{{- end }}
{{- get $found (print "listener.name.internal." (last .)) | default (get $found (last .)) | default "" | toString | trim }}
{{- end }}

{{/* Names the config with which the nodes' own certificate may not work as a client's, if there is one. */}}
{{- define "chronik.certificateObstacle" -}}
{{- $rules := include "chronik.internalConfig" (list . "ssl.principal.mapping.rules") }}
{{- $store := include "chronik.internalConfig" (list . "ssl.truststore.location") }}
{{- if and $store (ne $store (include "chronik.caFile" .)) }}ssl.truststore.location
{{- else if include "chronik.internalConfig" (list . "ssl.truststore.certificates") }}ssl.truststore.certificates
{{- else if include "chronik.internalConfig" (list . "ssl.key.password") }}ssl.key.password
{{- else if include "chronik.internalConfig" (list . "ssl.keystore.password") }}ssl.keystore.password
{{- else if and $rules (not (include "chronik.hasLogins" .)) (not (regexMatch "(^|,)\\s*DEFAULT\\s*(,|$)" $rules)) }}ssl.principal.mapping.rules
{{- end }}
{{- end }}

{{/*
The variables with which commands authenticate. They depend on the configs as little as possible, because the first hook
of an upgrade has the new values, and logs in to nodes that have the old ones.
*/}}
{{- define "chronik.clientEnv" -}}
{{- if include "chronik.hasLogins" . }}
- { name: CHRONIK_USER, value: admin }
- { name: CHRONIK_PASSWORD_FILE, value: /etc/chronik/keys/admin-password }
{{- /* Without TLS, anyone who poses as a node could ask for PLAIN, so it is only a last resort. */}}
{{- $mechanisms := include "chronik.internalConfig" (list . "sasl.enabled.mechanisms") | upper }}
{{- if or .Values.tls.existingSecret (and (contains "PLAIN" $mechanisms) (not (contains "SCRAM" $mechanisms))) }}
- { name: CHRONIK_SASL_MECHANISMS, value: "SCRAM-SHA-256,SCRAM-SHA-512,PLAIN" }
{{- end }}
{{- end }}
{{- if .Values.tls.existingSecret }}
- { name: CHRONIK_TLS_CA, value: {{ include "chronik.caFile" . }} }
{{- if not (include "chronik.certificateObstacle" .) }}
- { name: CHRONIK_CLIENT_CERT, value: /etc/chronik/tls/tls.crt }
{{- end }}
{{- end }}
{{- end }}
