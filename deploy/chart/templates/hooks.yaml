{{- /* Takes the root context, the phase and the weight. */}}
{{- define "chronik.hookMetadata" -}}
{{- $phase := index . 1 -}}
{{ include "chronik.metadata" (list (first .) (printf "-%s-hook" $phase)) }}
annotations:
  {{- if eq $phase "rollback" }}
  helm.sh/hook: pre-rollback
  {{- else }}
  helm.sh/hook: {{ $phase }}-install,{{ $phase }}-upgrade,{{ $phase }}-rollback
  {{- end }}
  helm.sh/hook-weight: {{ last . | quote }}
  helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{- $name := include "chronik.name" . }}
{{- $values := include "chronik.jobValues" . | fromJson }}
{{- $release := include "chronik.guarded" . | fromYaml }}
{{- $_ := set $release "name" $name }}
{{- $_ = set $release "helmName" .Release.Name }}
{{- $_ = set $release "namespace" .Release.Namespace }}
{{- $_ = set $release "labels" (include "chronik.labels" . | fromYaml) }}
{{- $_ = set $release "generatedSecret" (empty .Values.existingSecret | ternary (include "chronik.secret" .) "") }}
{{- $_ = set $release "kept" (include "chronik.kept" . | fromYaml) }}
{{- $_ = set $release "storage" (include "chronik.storage" .) }}
{{- $_ = set $release "image" (include "chronik.image" .) }}
{{- $_ = set $release "podHash" (include "chronik.nodeHash" .) }}
{{- $_ = merge $release (pick .Values "allowUnhealthyUpgrade" "maintenance") }}
{{- range $order, $phase := list "rollback" "pre" "post" }}
{{- $hook := printf "%s-%s-hook" $name $phase }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "chronik.hookMetadata" (list $ $phase 0) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "chronik.hookMetadata" (list $ $phase 0) | nindent 2 }}
rules:
  - { apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}-state], verbs: [get, patch] }
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote $name }}], verbs: [get] }
  {{- if and (eq $phase "pre") $release.generatedSecret }}
  - { apiGroups: [""], resources: [secrets], verbs: [create] }
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "chronik.hookMetadata" (list $ $phase 1) | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $hook }} }
subjects: [{ kind: ServiceAccount, name: {{ $hook }}, namespace: {{ quote $.Release.Namespace }} }]
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "chronik.hookMetadata" (list $ $phase (add 2 $order)) | nindent 2 }}
    helm.sh/hook-output-log-policy: hook-failed
spec:
  {{- include "chronik.job" $ | nindent 2 }}
      serviceAccountName: {{ $hook }}
      containers:
        - name: hook
          {{- include "chronik.container" (list $ $values) | nindent 10 }}
          command:
            - node
            - --input-type=module
            - --eval
            - | {{- $.Files.Get "files/hook.mjs" | trim | nindent 14 }}
          env:
            - { name: RELEASE, value: {{ set $release "phase" $phase | toJson | quote }} }
            - { name: CONFIG, value: {{ include "chronik.config" $ | fromYaml | toJson | replace "$" "$$" | quote }} }
            - { name: NODE_EXTRA_CA_CERTS, value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt }
            {{- include "chronik.jobEnv" $ | nindent 12 }}
      volumes: {{- include "chronik.volumes" (list $ $values (ne $phase "post")) | nindent 8 }}
{{- end }}
