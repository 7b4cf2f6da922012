apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "chronik.metadata" (list . "") | nindent 2 }}
  annotations:
    chronik-effect/storage: {{ include "chronik.storage" . | quote }}
    chronik-effect/pod-hash: {{ include "chronik.nodeHash" . | quote }}
spec:
  serviceName: {{ include "chronik.name" . }}-nodes
  replicas: {{ .Values.replicas }}
  # A new cluster needs all of its nodes at once.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "chronik.selector" . | nindent 6 }}
  template: {{- include "chronik.node" . | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        annotations: {{- include "chronik.kept" . | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ .Values.storage.size }} } }
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "chronik.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "chronik.selector" . | nindent 6 }}
