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
{{- $bootstrap := list }}
{{- range until (int (min 3 .Values.replicas)) }}
{{- $bootstrap = append $bootstrap (printf "%s-%d.%s:9092" $name . (include "chronik.domain" $)) }}
{{- end }}
{{- $release := include "chronik.guarded" . | fromYaml }}
{{- $_ := set $release "name" $name }}
{{- $_ = set $release "helmName" .Release.Name }}
{{- $_ = set $release "namespace" .Release.Namespace }}
{{- $_ = set $release "labels" (include "chronik.labels" . | fromYaml) }}
{{- $_ = set $release "generatedSecret" (empty .Values.existingSecret | ternary (include "chronik.secret" .) "") }}
{{- $_ = set $release "kept" (include "chronik.kept" . | fromYaml) }}
{{- $_ = set $release "storage" (include "chronik.storage" .) }}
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
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {{- include "chronik.labels" $ | nindent 8 }}
      {{- with $.Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "chronik.pod" $ | nindent 6 }}
      serviceAccountName: {{ $hook }}
      restartPolicy: Never
      # A hook that Helm replaces must not work against its successor.
      terminationGracePeriodSeconds: 1
      containers:
        - name: hook
          {{- include "chronik.container" $ | nindent 10 }}
          command:
            - node
            - --input-type=module
            - --eval
            - | {{- $.Files.Get "files/hook.mjs" | trim | nindent 14 }}
          env:
            - { name: RELEASE, value: {{ set $release "phase" $phase | toJson | quote }} }
            - { name: CONFIG, value: {{ include "chronik.config" $ | fromYaml | toJson | replace "$" "$$" | quote }} }
            - { name: NODE_EXTRA_CA_CERTS, value: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt }
            - { name: CHRONIK_BOOTSTRAP_SERVER, value: {{ join "," $bootstrap | quote }} }
            {{- include "chronik.clientEnv" $ | indent 12 }}
          resources: { requests: { cpu: 50m, memory: 128Mi }, limits: { memory: 512Mi } }
      volumes: {{- include "chronik.volumes" (list $ (ne $phase "post")) | nindent 8 }}
{{- end }}
