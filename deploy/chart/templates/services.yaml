apiVersion: v1
kind: Service
metadata: {{- include "chronik.metadata" (list . "") | nindent 2 }}
spec:
  selector: {{- include "chronik.selector" . | nindent 4 }}
  ports:
    - { name: kafka, port: 9092 }
    - { name: admin, port: 9644 }
    {{- if .Values.schemaRegistry.enabled }}
    - { name: registry, port: 8081 }
    {{- end }}
---
apiVersion: v1
kind: Service
metadata: {{- include "chronik.metadata" (list . "-nodes") | nindent 2 }}
spec:
  clusterIP: None
  # A node becomes ready only after it has reached the others.
  publishNotReadyAddresses: true
  selector: {{- include "chronik.selector" . | nindent 4 }}
  ports: [{ name: kafka, port: 9092 }, { name: peers, port: 9093 }]
{{- if .Values.external.enabled }}
{{- range $node := until (int .Values.replicas) }}
{{- with $.Values.external }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "chronik.metadata" (list $ (printf "-external-%d" $node)) | nindent 2 }}
  annotations: {{ toJson .annotations | replace "{node}" (toString $node) }}
spec:
  type: {{ .type }}
  # A node can lead some partitions while it catches up on others.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ include "chronik.name" $ }}-{{ $node }}
  ports:
    - name: kafka
      port: {{ add .firstPort $node }}
      targetPort: 9094
      {{- if eq .type "NodePort" }}
      nodePort: {{ add .firstPort $node }}
      {{- end }}
{{- end }}
{{- end }}
{{- end }}
