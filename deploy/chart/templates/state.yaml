{{- $peers := list }}
{{- range until (int .Values.replicas) }}
{{- $peers = append $peers (printf "%d@%s-%d.%s:9093" . (include "chronik.name" $) . (include "chronik.domain" $)) }}
{{- end -}}
# Describes the cluster on the volumes, and outlives the release as they do. A node reads its peers here at each start,
# so scaling restarts no pod, and a node with an empty volume asks all others before it would form a cluster.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "chronik.metadata" (list . "-state") | nindent 2 }}
  annotations: { helm.sh/resource-policy: keep }
data:
  peers: {{ join "," $peers | quote }}
  {{- range $key, $value := include "chronik.guarded" . | fromYaml }}
  {{ $key }}: {{ toJson $value | quote }}
  {{- end }}
  maintenance: {{ join " " .Values.maintenance | quote }}
  {{- (.Files.Glob "files/{maintenance,zone}.mjs").AsConfig | nindent 2 }}
