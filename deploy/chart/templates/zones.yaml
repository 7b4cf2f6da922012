{{- if (.Values.zones).nodeLabel }}
{{- $name := printf "chronik-effect:%s:%s" .Release.Namespace (include "chronik.name" .) | quote }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{- include "chronik.labels" . | nindent 4 }}
rules: [{ apiGroups: [""], resources: [nodes], verbs: [get] }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "chronik.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }} }
subjects:
  - { kind: ServiceAccount, name: {{ include "chronik.serviceAccount" . | quote }}, namespace: {{ quote .Release.Namespace }} }
{{- end }}
