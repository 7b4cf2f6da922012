{{/* Tells the hook whether an upgrade restarts the pods. */}}
{{- define "chronik.nodeHash" -}}
{{ include "chronik.node" . | sha256sum }}
{{- end }}

{{/* The pod template of the nodes. */}}
{{- define "chronik.node" -}}
{{- $name := include "chronik.name" . }}
{{- $host := printf "$(POD_NAME).%s" (include "chronik.domain" .) }}
{{- $config := include "chronik.config" . | fromYaml }}
{{- $nodeLabel := (.Values.zones).nodeLabel }}
{{- $selector := dict "matchLabels" (include "chronik.selector" . | fromYaml) }}
{{- $zoneKey := $nodeLabel | default "topology.kubernetes.io/zone" }}
{{- if .Values.external.tlsSecret }}
{{- $_ := set $config "listener.name.external.ssl.keystore.location" "/etc/chronik/external/tls.crt" }}
{{- end }}
{{- if (.Values.archive).readOnly }}
{{- $_ := set $config "archive.read.only" "true" }}
{{- end }}
{{- if include "chronik.hasLogins" . }}
{{- $_ := set $config "authorizer.class.name" "standard" }}
{{- $_ = set $config "super.users" (list "User:admin" (get $config "super.users") | compact | join ";") }}
{{- end -}}
{{ include "chronik.pod" (list .Values (include "chronik.selector" .)) }}
  serviceAccountName: {{ include "chronik.serviceAccount" . | quote }}
  automountServiceAccountToken: {{ or (.Values.serviceAccount).automount (not (empty $nodeLabel)) }}
  affinity:
    {{- range $key, $value := .Values.affinity }}
    {{ $key }}: {{ toJson $value }}
    {{- end }}
    {{- if not (hasKey (.Values.affinity | default dict) "podAntiAffinity") }}
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        {{- range list "kubernetes.io/hostname" $zoneKey }}
        - weight: 100
          podAffinityTerm: { topologyKey: {{ quote . }}, labelSelector: {{ toJson $selector }} }
        {{- end }}
    {{- end }}
  # The default is only a preference, because an existing volume ties its pod to a zone.
  topologySpreadConstraints:
    {{- range .Values.topologySpreadConstraints | default (list dict) }}
    - {{ merge (deepCopy .) (dict "maxSkew" 1 "topologyKey" $zoneKey "whenUnsatisfiable" "ScheduleAnyway" "labelSelector" (.labelSelector | default $selector)) | toJson }}
    {{- end }}
  containers:
    - name: node
      {{- include "chronik.container" (list . .Values) | nindent 6 }}
        - { name: data, mountPath: /var/lib/kafka/data }
        - { name: state, mountPath: /etc/chronik/state, readOnly: true }
        {{- if .Values.external.tlsSecret }}
        - { name: external-tls, mountPath: /etc/chronik/external, readOnly: true }
        {{- end }}
      command:
        - sh
        - -c
        - | {{- .Files.Get "files/start.sh" | trim | nindent 10 }}
        - start.sh
      args:
        - --cluster-secret-file=/etc/chronik/keys/cluster-secret
        - --admin-port=9644
        {{- if .Values.tls.existingSecret }}
        - --tls-cert=/etc/chronik/tls/tls.crt
        - --tls-key=/etc/chronik/tls/tls.key
        - --set=ssl.truststore.location={{ include "chronik.caFile" . }}
        - --set=security.inter.broker.protocol=SSL
        {{- end }}
        {{- if .Values.schemaRegistry.enabled }}
        - --schema-registry
        {{- end }}
        {{- with (.Values.archive).location }}
        - {{ printf "--archive=%s" . | replace "$" "$$" | quote }}
        {{- end }}
        {{- range $key, $value := .Values.restore }}
        {{- if and $value (eq $key "skipDamaged") }}
        - --restore-skip-damaged
        {{- else if $value }}
        - {{ printf "--restore-%s=%s" $key $value | replace "$" "$$" | quote }}
        {{- end }}
        {{- end }}
        {{- range $key, $value := $config }}
        - {{ printf "--set=%s=%s" $key $value | replace "$" "$$" | quote }}
        {{- end }}
      {{- with (.Values.archive).existingSecret }}
      envFrom: [{ secretRef: { name: {{ quote . }} } }]
      {{- end }}
      env:
        - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
        - { name: POD_IPS, valueFrom: { fieldRef: { fieldPath: status.podIPs } } }
        - { name: INTERNAL_LISTENER, value: "protocol={{ include "chronik.protocol" . }},advertised={{ $host }}:9092" }
        - { name: REPLICAS, valueFrom: { configMapKeyRef: { name: {{ $name }}-state, key: replicas } } }
        - { name: CHRONIK_PEER, valueFrom: { configMapKeyRef: { name: {{ $name }}-state, key: peers } } }
        - { name: CHRONIK_DATA_DIR, value: /var/lib/kafka/data/node }
        - { name: CHRONIK_ADMIN_KEY_FILE, value: /etc/chronik/keys/admin-key }
        - { name: CHRONIK_METRICS_KEY_FILE, value: /etc/chronik/keys/metrics-key }
        - { name: CHRONIK_BOOTSTRAP_SERVER, value: "{{ $host }}:9092" }
        {{- include "chronik.clientEnv" . | indent 8 }}
        {{- if kindIs "invalid" (.Values.auth).enabled }}
        - { name: LOGINS_BY_DEFAULT, value: "true" }
        {{- end }}
        {{- if .Values.external.enabled }}
        - name: EXTERNAL_LISTENER
          value: protocol={{ include "chronik.externalProtocol" . }},advertised={{ .Values.external.host }}
        - { name: EXTERNAL_FIRST_PORT, value: {{ quote .Values.external.firstPort }} }
        {{- end }}
        {{- if $nodeLabel }}
        - { name: HOST_NAME, valueFrom: { fieldRef: { fieldPath: spec.nodeName } } }
        - { name: ZONE_LABEL, value: {{ quote $nodeLabel }} }
        {{- else if include "chronik.usesZones" . }}
        - { name: POD_ZONE, valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } } }
        {{- end }}
        {{- range .Values.env }}
        - {{ toJson . }}
        {{- end }}
      ports:
        - { name: kafka, containerPort: 9092 }
        - { name: peers, containerPort: 9093 }
        - { name: admin, containerPort: 9644 }
      # Recovery after a crash may take minutes.
      startupProbe: { httpGet: { path: /health, port: admin }, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 300 }
      livenessProbe: { httpGet: { path: /health, port: admin }, timeoutSeconds: 5, failureThreshold: 6 }
      # Passes once the node has caught up after its start, so a rolling update or a drain stops the next pod only then.
      readinessProbe: { httpGet: { path: /caught-up, port: admin }, periodSeconds: 3, timeoutSeconds: 5 }
  volumes: {{- include "chronik.volumes" (list . .Values false) | nindent 4 }}
    - { name: state, configMap: { name: {{ $name }}-state } }
    {{- with .Values.external.tlsSecret }}
    - { name: external-tls, secret: { secretName: {{ quote . }}, defaultMode: 288 } }
    {{- end }}
{{- end }}
