{{- /* Rejects values that the schema allows, but that would not work. */}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,48}$" (include "chronik.name" .)) }}
{{- fail "The release name becomes a host name. Start it with a letter, and use at most 49 letters, digits and hyphens." }}
{{- end }}
{{- if eq (toJson .Values.enabled) "false" }}
{{- fail "enabled=false works only as the condition of a dependency. Add that condition to the parent chart, or remove the value." }}
{{- end }}
{{- if eq (int .Values.replicas) 2 }}
{{- fail "Two nodes reject writes while either one is down. Set replicas to 1, or to at least 3." }}
{{- end }}

{{- range .Values.maintenance }}
{{- if ge (int .) (int $.Values.replicas) }}
{{- fail (printf "maintenance lists node %d, but the IDs of the nodes end at %d." (int .) (sub $.Values.replicas 1)) }}
{{- end }}
{{- end }}
{{- if and (.Values.zones).nodeLabel (not (include "chronik.usesZones" .)) }}
{{- fail "zones.nodeLabel has no effect with zones.enabled=false, or with broker.rack in config. Remove one of them." }}
{{- end }}
{{- range $key, $_ := include "chronik.selector" . | fromYaml }}
{{- if or (hasKey ($.Values.podLabels | default dict) $key) (hasKey (($.Values.hooks).podLabels | default dict) $key) }}
{{- fail (printf "The chart selects its pods by the label %s. Remove it from podLabels." $key) }}
{{- end }}
{{- end }}
{{- if and (.Values.applyJob | default dict | values | compact) (not .Values.apply) }}
{{- fail "applyJob is set, but there is nothing to apply. Set apply, or pass --set-file apply=FILE." }}
{{- end }}
{{- if and (kindIs "string" .Values.apply) (regexMatch "^\\S+\\.(ya?ml|json)$" (toString .Values.apply)) }}
{{- fail "apply takes a file's content, not its name. Pass --set-file apply=FILE." }}
{{- end }}
{{- if and (.Values.applyJob).prune (kindIs "map" .Values.apply) }}
{{- fail "applyJob.prune needs apply as text, because Helm can drop or rename the entries of a map, which would delete their topics. Write \"apply: |\", or pass --set-file apply=FILE." }}
{{- end }}
{{- if and .Values.tls.caSecret (not .Values.tls.existingSecret) }}
{{- fail "tls.caSecret alone does not enable TLS. Set tls.existingSecret." }}
{{- end }}

{{- /* Unless the hooks have a login or a listener of their own, they need one of the chart's. */}}
{{- $hasLogin := false }}
{{- range (.Values.hooks).env }}
{{- $hasLogin = or $hasLogin (has .name (list "CHRONIK_BOOTSTRAP_SERVER" "CHRONIK_COMMAND_CONFIG" "CHRONIK_CLIENT_CERT" "CHRONIK_TOKEN_FILE" "CHRONIK_TOKEN_COMMAND")) }}
{{- end }}
{{- $mechanisms := include "chronik.internalConfig" (list . "sasl.enabled.mechanisms") }}
{{- if and (include "chronik.hasLogins" .) $mechanisms (not $hasLogin) (not (regexMatch "(?i)SCRAM|PLAIN|[?$]" $mechanisms)) }}
{{- fail "The hooks log in with a password, but sasl.enabled.mechanisms has neither SCRAM nor PLAIN. Add SCRAM-SHA-512, or restrict only listener.name.external.sasl.enabled.mechanisms." }}
{{- end }}
{{- /* As in Kafka, a listener with SASL obeys only the key with its prefix. */}}
{{- $clientAuth := include "chronik.internalConfig" (list . (empty (include "chronik.hasLogins" .) | ternary "ssl.client.auth" "listener.name.internal.ssl.client.auth")) }}
{{- $obstacle := include "chronik.certificateObstacle" . }}
{{- if and .Values.tls.existingSecret (eq (lower $clientAuth) "required") $obstacle (not $hasLogin) }}
{{- fail (printf "The hooks log in with the nodes' certificate, which may not work because of %s. Set that config only for listener.name.external, end mapping rules with DEFAULT, or set CHRONIK_CLIENT_CERT or CHRONIK_COMMAND_CONFIG in hooks.env." $obstacle) }}
{{- end }}

{{- with .Values.external }}
{{- if and .tlsSecret (not .enabled) }}
{{- fail "external.tlsSecret needs the external listener. Set external.enabled." }}
{{- end }}
{{- if and .enabled (not .host) }}
{{- fail "Set external.host to the host that outside clients connect to." }}
{{- end }}
{{- if and .enabled (not (include "chronik.hasLogins" $)) (not .allowAnonymous) }}
{{- fail "Anyone who reaches the external listener could read and delete all records. Remove auth.enabled=false, or set external.allowAnonymous." }}
{{- end }}
{{- if and .enabled (eq .type "LoadBalancer") (gt (int $.Values.replicas) 1) (not (contains "{node}" .host)) }}
{{- fail "Each node has its own load balancer, so external.host must contain {node}, as in kafka-{node}.example.com." }}
{{- end }}
{{- end }}

{{- /* With --reuse-values, a release of an older chart has neither section. */}}
{{- $archive := .Values.archive | default dict }}
{{- $restore := .Values.restore | default dict }}
{{- range append (without (list $archive.location) "off") $restore.from | compact }}
{{- if not (regexMatch "^s3://[^/@:?]+(/[^?]*)?(\\?((endpoint|region|addressing|sse|sse-kms-key-id)=[^&@]+&?)+)?$" .) }}
{{- fail "archive.location and restore.from must have the form s3://BUCKET/PREFIX?region=REGION&endpoint=URL, because the pods share no directory. Credentials go in archive.existingSecret." }}
{{- end }}
{{- end }}
{{- if and $archive.readOnly (eq ($archive.location | default "off") "off") }}
{{- fail "archive.readOnly needs archive.location. For a rehearsal, set it to the location in restore.from." }}
{{- end }}
{{- if and $archive.existingSecret (not (or $archive.location $restore.from)) }}
{{- fail "archive.existingSecret alone archives nothing. Set archive.location." }}
{{- end }}
{{- if and (or $restore.at $restore.timeline $restore.skipDamaged) (not $restore.from) }}
{{- fail "restore.skipDamaged, restore.at and restore.timeline need restore.from. Set it to the archive's location." }}
{{- end }}

{{- range $key, $value := include "chronik.config" . | fromYaml }}
{{- if and (hasPrefix "archive." $key) (not $archive.location) }}
{{- fail (printf "config sets %s, but nothing is archived. Set archive.location." $key) }}
{{- end }}
{{- /* With an empty authorizer, a node starts without the ACLs that have protected its data. */}}
{{- $endsAcls := and (eq $key "authorizer.class.name") (not $value) (not (include "chronik.hasLogins" $)) }}
{{- if and (not $endsAcls) (regexMatch "^((advertised\\.)?listeners|log\\.dirs?|(node|broker)\\.id|controller\\.quorum\\.voters|authorizer\\.class\\.name|security\\.inter\\.broker\\.protocol|ssl\\.(key|trust)store\\.location|schema\\.registry\\.(enable|port))$" $key) }}
{{- fail (printf "The chart sets %s itself. Remove it from config, and use the chart's values." $key) }}
{{- end }}
{{- if and (has $key (list "default.replication.factor" "min.insync.replicas")) (gt (int $value) (int $.Values.replicas)) }}
{{- fail (printf "config sets %s to %s, which needs as many nodes. Lower it, or raise replicas." $key $value) }}
{{- end }}
{{- end }}
