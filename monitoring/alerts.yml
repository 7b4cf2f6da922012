# Alert rules for Prometheus. Load them with `rule_files`. The thresholds mark when to investigate, not when data is lost.
# A rule that needs no history takes its verdict from the code that "chronik-effect doctor" uses: it reads a count from
# a node's health report, or requires a condition. Its other metrics only supply labels and values.
groups:
  - name: chronik-effect
    rules:
      # A node that is down exports nothing, so its target is recognized by what it exported during the last day. Once
      # the alert is active, it lasts until the node returns. A target that has never responded needs the label or the name.
      - alert: ChronikNodeDown
        expr: >-
          up == 0 and on (job, instance) (last_over_time(chronik_node_info[1d]) or ALERTS{alertname="ChronikNodeDown"}
          or up{app="chronik-effect"} or up{job=~"(?i).*chronik.*"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The node at {{ $labels.instance }} is down, or Prometheus cannot scrape it"
          description: Check the process and its log. If it is running, check the admin port's address and key.
      # Service discovery drops the target of a stopped pod, and `up` disappears with it. As long as one node of the
      # cluster is left, ChronikNodeFenced or ChronikNoMetadataLeader reports the others.
      - alert: ChronikClusterDown
        expr: max by (cluster) (last_over_time(chronik_node_info[1d])) unless max by (cluster) (chronik_node_info)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "No node of cluster {{ $labels.cluster }} exports metrics"
          description: Start the nodes. If you have shut the cluster down for good, silence this alert for a day.
      - alert: ChronikNoMetrics
        expr: absent_over_time(chronik_node_info[1d])
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: No node has exported metrics within the last day
          description: Every node is down, or Prometheus has no scrape job for them. No other rule can fire without metrics.
      - alert: ChronikPartitionsWithoutLeader
        expr: max by (cluster) (chronik_partitions_leaderless * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions of cluster {{ $labels.cluster }} have no leader and cannot be read or written"
          description: Too few of their replicas are up. Start the nodes that are down.
      - alert: ChronikPartitionsFailed
        expr: chronik_partitions_offline > 0 and on (job, instance) chronik_conditions{code="replica-failed"} > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions on {{ $labels.instance }} have failed and reject all requests"
          description: The node's log has the cause. Other partitions are not affected. Restart the node to reopen the failed ones.
      - alert: ChronikProduceRefused
        expr: chronik_partitions_under_min_isr > 0 and on (job, instance) chronik_partitions_rejecting_writes > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} reject acks=all"
          description: Fewer replicas are in sync than min.insync.replicas requires.
      - alert: ChronikPartitionsRejectWrites
        expr: chronik_partitions_rejecting_writes > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} reject writes"
          description: The leader is unhealthy, or too few replicas are in sync. `chronik-effect cluster status` gives the reason.
      - alert: ChronikNodeProblem
        expr: chronik_node_problems > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Node {{ $labels.node }} reports {{ $labels.kind }}"
          description: "`chronik-effect cluster status` and the node's log say what failed and what to do."
      - alert: ChronikLogFull
        expr: sum without (code, severity) (chronik_conditions{code=~"disk-full|out-of-descriptors"}) > 0
        labels: { severity: critical }
        annotations:
          summary: "The write-ahead log of {{ $labels.instance }} is full, and produce requests are rejected"
          description: Free some disk space. The node then recovers automatically.
      - alert: ChronikNoMetadataLeader
        expr: chronik_metadata_has_leader == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no controller (no leader of the metadata log)"
          description: Topics cannot be changed and no leaders are elected until a majority of the nodes is connected.
      - alert: ChronikNodeFenced
        expr: max by (cluster) (chronik_nodes_fenced * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} nodes of cluster {{ $labels.cluster }} are down"
          description: Other nodes now lead their partitions. One more failure may make some partitions unavailable.
      - alert: ChronikUnderReplicated
        expr: chronik_partitions_under_replicated > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} are under-replicated"
          description: chronik_replica_lag_records shows which node is lagging, and by how much.
      - alert: ChronikDiskSoonFull
        expr: >-
          predict_linear(chronik_disk_free_bytes[6h], 24 * 3600) < 0
          and chronik_disk_free_bytes / chronik_disk_total_bytes < 0.3
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day at the current rate"
          description: Lower retention.ms or retention.bytes of the largest topics, or add space.
      # A disk can be nearly full without filling any further.
      - alert: ChronikDiskLow
        expr: >-
          chronik_conditions{code="low-disk-space"} > 0
          unless on (job, instance) ALERTS{alertname=~"ChronikDiskSoonFull|ChronikLogFull"}
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} is nearly full"
          description: Lower retention.ms or retention.bytes of the largest topics, or add space.
      - alert: ChronikDiskSlow
        expr: histogram_quantile(0.99, rate(chronik_wal_sync_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The p99 fsync latency of {{ $labels.instance }} is above 250 ms"
          description: Every produce request waits for an fsync. Look for other programs that write to the same disk.
      - alert: ChronikEventLoopBlocked
        expr: histogram_quantile(0.99, rate(chronik_event_loop_delay_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The p99 event loop delay of {{ $labels.instance }} is above 100 ms"
          description: The CPU is overloaded, or memory is short (see chronik_garbage_collection_seconds).
      - alert: ChronikFibersRestart
        expr: >-
          sum by (instance, part) (increase(chronik_fiber_restarts_total[15m])) > 5
          or on (instance) sum by (instance) (chronik_conditions{code="fiber-restarting"}) > 0
        labels: { severity: warning }
        annotations:
          summary: 'Fibers of {{ or $labels.part "the node" }} on {{ $labels.instance }} keep failing and restarting'
          description: This is a bug. The node's log has the causes; please report them.
      # The next rules read the causes that "doctor" reports, with the same limits and remedies (GroupConditions.ts).
      # A group's own max.record.wait.ms replaces the 900 s for which records may wait without a commit.
      - alert: ChronikGroupFallsBehind
        expr: max_over_time(chronik_group_condition_seconds{code="group-falls-behind"}[5m]) >= 900
        for: 15m
        labels: { severity: warning, code: group-falls-behind }
        annotations:
          summary: "{{ $labels.group }} is advancing in {{ $labels.topic }}, but is {{ $value | humanizeDuration }} behind and not catching up"
          description: If it does not catch up, add consumers or make them faster. Only a share group can use more consumers than partitions.
      - alert: ChronikGroupStuck
        expr: >-
          chronik_group_condition_seconds{code="group-stuck"} >=
          (chronik_group_condition_limit_seconds{code="group-stuck"} or chronik_group_condition_seconds{code="group-stuck"} * 0 + 900)
        labels: { severity: warning, code: group-stuck }
        annotations:
          summary: "{{ $labels.group }} has not advanced in {{ $labels.topic }} for {{ $value | humanizeDuration }}"
          description: 'The likely causes, in order: 1. The member is still working on a long batch, or commits only now and then. Its log then shows progress. In KafkaJS, set autoCommitInterval. 2. It retries one record. Look for an error in its log. 3. Its handler waits for something, such as a database. Take a stack dump. 4. It has paused the partition. Look for a missing resume. 5. It has stopped, and remains a member until its session times out. Check its process. If the group runs or commits only now and then, raise its config max.record.wait.ms.'
      - alert: ChronikGroupStuck
        expr: chronik_group_condition_seconds{code="group-blocked"} >= 300
        labels: { severity: warning, code: group-blocked }
        annotations:
          summary: "{{ $labels.group }} is blocked in {{ $labels.topic }} by a transaction that has been open for {{ $value | humanizeDuration }}"
          description: Let the producer finish, restart it with the same transactional ID, or wait for the timeout. If the producer has crashed, end the transaction now with "chronik-effect transaction abort ID". If the transaction outlasts its timeout, run "chronik-effect transaction find-hanging". "chronik-effect group describe" names the transaction.
      - alert: ChronikGroupStuck
        expr: >-
          chronik_group_condition_seconds{code="group-rebalancing"} >=
          (chronik_group_condition_limit_seconds{code="group-rebalancing"} or chronik_group_condition_seconds{code="group-rebalancing"} * 0 + 900)
        labels: { severity: warning, code: group-rebalancing }
        annotations:
          summary: "{{ $labels.group }} is rebalancing, and has not advanced in {{ $labels.topic }} for {{ $value | humanizeDuration }}"
          description: 'Wait for the rebalance. If it lasts or repeats, check the member that triggered it. A node whose memory is full also delays it. "chronik-effect group describe" names the trigger. If the group runs or commits only now and then, raise its config max.record.wait.ms.'
      # The range bridges the restarts of a member that crashes on its first record.
      - alert: ChronikGroupStuck
        expr: >-
          max_over_time(chronik_group_condition_seconds{code="group-not-committing"}[2m]) >=
          (max_over_time(chronik_group_condition_limit_seconds{code="group-not-committing"}[2m]) or max_over_time(chronik_group_condition_seconds{code="group-not-committing"}[2m]) * 0 + 900)
        labels: { severity: warning, code: group-not-committing }
        annotations:
          summary: "{{ $labels.group }} has had records to read in {{ $labels.topic }} for {{ $value | humanizeDuration }}, but has never committed"
          description: 'The likely causes, in order: 1. The member is still working on its first batch. Its log then shows progress. 2. It never commits. Check its settings. 3. It retries its first record, or waits for something. Look for an error in its log. If the group runs or commits only now and then, raise its config max.record.wait.ms.'
      - alert: ChronikGroupStuck
        expr: >-
          chronik_group_condition_seconds{code="group-without-member"} >=
          (chronik_group_condition_limit_seconds{code="group-without-member"} or chronik_group_condition_seconds{code="group-without-member"} * 0 + 900)
        labels: { severity: warning, code: group-without-member }
        annotations:
          summary: "{{ $labels.group }} has no member in {{ $labels.topic }}, where records have been waiting for {{ $value | humanizeDuration }}"
          description: 'The likely causes, in order: 1. The consumer has stopped. Check its process and its log, and start it. 2. It runs only now and then, or assigns its own partitions and commits rarely. Check whether its offsets move. 3. The group no longer reads the topic. Only then run "chronik-effect group delete-offsets" or "chronik-effect group delete". If the group runs or commits only now and then, raise its config max.record.wait.ms.'
      - alert: ChronikGroupGone
        expr: >-
          max_over_time(chronik_group_condition_seconds{code="group-gone"}[2m]) >=
          (max_over_time(chronik_group_condition_limit_seconds{code="group-gone"}[2m]) or max_over_time(chronik_group_condition_seconds{code="group-gone"}[2m]) * 0 + 900)
        labels: { severity: warning, code: group-gone }
        annotations:
          summary: "{{ $labels.group }} has lost its last member in {{ $labels.topic }}, where records have been waiting for {{ $value | humanizeDuration }}"
          description: 'The likely causes, in order: 1. The consumer has stopped. Check its process and its log, and start it. 2. It runs only now and then, or assigns its own partitions and commits rarely. Check whether its offsets move. 3. The group no longer reads the topic. Only then run "chronik-effect group delete-offsets" or "chronik-effect group delete". If the group has never committed, the alert ends after an hour. If the group runs or commits only now and then, raise its config max.record.wait.ms.'
      - alert: ChronikGroupLagUnknown
        expr: chronik_group_condition_seconds{code="group-lag-unknown"}
        for: 1h
        labels: { severity: warning, code: group-lag-unknown }
        annotations:
          summary: "The state of {{ $labels.group }} in {{ $labels.topic }} is unknown"
          description: Check "chronik-effect cluster status". Then describe the group again, and compare its offsets.
      - alert: ChronikUnreadRecordsDeleted
        expr: >-
          (chronik_group_deleted_records > 0)
          or (chronik_group_lost_records_total
            and ignoring (code, state) chronik_group_condition_seconds{code="unread-records-deleted"})
        for: 5m
        labels: { severity: warning, code: unread-records-deleted }
        annotations:
          summary: "Up to {{ $value }} records of {{ $labels.topic }} were deleted before {{ $labels.group }} read them"
          description: Raise the topic's retention or add consumers. The condition ends an hour after the group has committed past the deleted records, or was reset.
      - alert: ChronikDeadLettersPending
        expr: chronik_share_group_dead_letters_pending and ignoring (code, state) chronik_group_condition_seconds{code="dead-letters-pending"}
        for: 5m
        labels: { severity: warning, code: dead-letters-pending }
        annotations:
          summary: "{{ $value }} records of {{ $labels.group }} on {{ $labels.topic }} are waiting for the dead-letter topic"
          description: Check that the group's dead-letter topic exists, accepts writes, and has errors.deadletterqueue.group.enable=true.
      # increase() misses the first value of a series, so the next two rules also compare the total with what any node
      # exported an hour ago. The node's own counter covers a group that has no series.
      - alert: ChronikJobsDiscarded
        expr: >-
          increase(chronik_share_group_discarded_records_total[1h]) > 0
          or (chronik_share_group_discarded_records_total > 0
            unless chronik_share_group_discarded_records_total <= on (job, group, topic) group_left ()
              max by (job, group, topic) (last_over_time(chronik_share_group_discarded_records_total[1d] offset 1h)))
          or on (job) increase(chronik_share_records_total{event="discarded"}[1h]) > 0
        labels: { severity: warning, code: jobs-discarded }
        annotations:
          summary: 'Failed jobs of {{ or $labels.group "a share group" }} on {{ or $labels.topic $labels.instance }} were discarded'
          description: They were rejected or reached the delivery limit. To keep such jobs, set the group's errors.deadletterqueue.topic.name to a topic that it does not read. The condition ends after an hour.
      - alert: ChronikUnfinishedRecordsDeleted
        expr: >-
          increase(chronik_share_group_deleted_records_total[1h]) > 0
          or (chronik_share_group_deleted_records_total > 0
            unless chronik_share_group_deleted_records_total <= on (job, group, topic) group_left ()
              max by (job, group, topic) (last_over_time(chronik_share_group_deleted_records_total[1d] offset 1h)))
        labels: { severity: warning, code: unfinished-records-deleted }
        annotations:
          summary: "Records of {{ $labels.topic }} were deleted before {{ $labels.group }} finished them"
          description: Raise the topic's retention or add consumers, or delete the group if it is unused. The condition ends after an hour.
      # The condition spares a short-lived certificate until the last fifth of its lifetime. NODE_EXTRA_CA_CERTS
      # ("outgoing") often names the system's bundle, which has expired roots.
      - alert: ChronikCertificateExpiresSoon
        expr: >-
          min without (listener, use) (chronik_certificate_expiry_timestamp_seconds{listener!="outgoing"}) - time() < 14 * 86400 >= 86400
          and on (job, instance) chronik_conditions{code="certificate-expiring"} > 0
        labels: { severity: warning }
        annotations:
          summary: "The certificate {{ $labels.subject }} on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: Replace its file, or remove a CA that is no longer needed. If you already have, the node's log says why it rejected the file.
      - alert: ChronikCertificateExpires
        expr: >-
          min without (listener, use) (chronik_certificate_expiry_timestamp_seconds{listener!="outgoing"}) - time() < 86400
          and on (job, instance) chronik_conditions{code="certificate-expiring"} > 0
        labels: { severity: critical }
        annotations:
          summary: "The certificate {{ $labels.subject }} on {{ $labels.instance }} expires within a day, or has expired"
          description: New TLS connections that depend on it fail once it has expired. Replace its file, or remove a CA that is no longer needed.
      - alert: ChronikLimitNear
        expr: max by (job, limit) (chronik_limit_usage_ratio >= 0.8 and on (job, instance) chronik_conditions{code="limit-nearly-full"} > 0)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The limit {{ $labels.limit }} of {{ $labels.job }} is {{ $value | humanizePercentage }} full"
          description: A full limit rejects clients. The node's log and docs/reference/limits.md say how to make room.
      # A node that is cut off from the controller overstates the lag, so the best node counts.
      - alert: ChronikArchiveBehind
        expr: >-
          min by (job) (chronik_archive_lag_seconds and chronik_archive_complete == 1)
          > max by (job) (chronik_archive_lag_max_seconds)
          and on (job) chronik_conditions{code=~"archive-behind|archive-failing"} > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The archive of {{ $labels.job }} is {{ $value | humanizeDuration }} behind"
          description: Newer records have no backup. "chronik-effect doctor" shows the reason.
      - alert: ChronikArchiveIncomplete
        expr: >-
          max by (job) (chronik_archive_complete) == 0
          and on (job) chronik_conditions{code=~"archive-incomplete|archive-failing"} > 0
        for: 30m
        labels: { severity: critical }
        annotations:
          summary: "The archive of {{ $labels.job }} is not complete"
          description: The first upload of a large cluster can take this long. "chronik-effect doctor" shows whether it is failing.
      - alert: ChronikArchiveFailing
        expr: min by (job) (chronik_archive_problems) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The archiver of {{ $labels.job }} reports a problem"
          description: Run "chronik-effect doctor" to see it.
      - alert: ChronikArchiveWarning
        expr: max by (job, kind) (chronik_archive_warnings{kind!~"tier|expiring|skipped"}) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The archive of {{ $labels.job }} has a warning of the kind {{ $labels.kind }}"
          description: Run "chronik-effect doctor" to see it.
      - alert: ChronikTieredRecordsLost
        expr: max by (job) (chronik_archive_warnings{kind="tier"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The archive of {{ $labels.job }} has lost records that are on no disk"
          description: Stop whatever deletes objects there. "chronik-effect doctor" names the objects to put back.
      - alert: ChronikTieredReadsFailing
        expr: sum without (code, severity) (chronik_conditions{code="tiered-reads-failing"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "The node at {{ $labels.instance }} cannot read tiered records"
          description: Consumers of old records are waiting. "chronik-effect doctor" shows the reason.
      - alert: ChronikOffloadBehind
        expr: chronik_archive_offload_backlog_bytes and on (job, instance) chronik_conditions{code="offload-behind"} > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Tiered topics exceed their local retention by {{ $value | humanize }}B at {{ $labels.instance }}"
          description: The disk fills until the archive catches up. "chronik-effect doctor" shows the reason.
      - alert: ChronikArchiveNotConfigured
        expr: chronik_archive_enabled == 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "The node at {{ $labels.instance }} runs without its cluster's archive"
          description: Set --archive on all nodes. If you have turned the archive off on purpose, set it to "off".
  # "npm run docs" generates the rest of this file from the table of conditions. Do not edit it.
  - name: chronik-effect-conditions
    rules:
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="acls-not-enforced"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: acls-not-enforced
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition acls-not-enforced
          description: The cluster has ACLs, but the node has no authorizer, so its clients may do everything. Restart the node with authorizer.class.name=standard, and list the administrators in super.users. If you do not need the ACLs, delete them after that restart, and remove the authorizer.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="apply-failing"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: apply-failing
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition apply-failing
          description: The node cannot apply the file of --apply, so it is not ready. Start any node that is down. The node keeps trying. If the file is wrong, correct it, and restart the node.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="certificate-rejected"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: certificate-rejected
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition certificate-rejected
          description: A port's certificate, key or trust store has changed but cannot be used. The port keeps the previous one, which a restart would lose. Replace the files with a valid certificate and its key. The node loads them without a restart.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="clock-file-damaged"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: clock-file-damaged
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition clock-file-damaged
          description: The node cannot read clock.json, so it does not know whether its clock has jumped. Retention counts the age of older data only from the node's start. Check the node's clock. If it is right, run "chronik-effect cluster accept-clock --admin HOST:PORT --execute" with this node's admin address. In a cluster, the warning also ends when another node confirms the time.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="clock-jumped"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: clock-jumped
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition clock-jumped
          description: The node's clock has jumped ahead by a day or more, or the node was stopped for that long, and no other node has confirmed the time. Retention does not count that time, so it keeps records and restore points that would have expired. Compare the clocks of all nodes with the real time. If a clock is wrong, correct it. If this node's clock is right, run "chronik-effect cluster accept-clock --admin HOST:PORT --execute" with this node's admin address. The node can keep running, and its disk may be full.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="collector-failing"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: collector-failing
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition collector-failing
          description: The OpenTelemetry collector has not accepted the node's last export, so spans or metrics are dropped. Check the collector, and the node's OTEL_EXPORTER_OTLP_ENDPOINT and OTEL_EXPORTER_OTLP_HEADERS. The next successful export clears the condition.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="compaction-failed"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: compaction-failed
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition compaction-failed
          description: The node cannot compact a partition, so old values of its keys stay on disk. No record is lost. If the node lacks space, memory or file descriptors, give it more, and compaction resumes. After any other error, check the disk and the permissions of the partition's files, and restart the node.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="conditions-incomplete"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: conditions-incomplete
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition conditions-incomplete
          description: One of the node's checks for conditions has failed, so the list of its conditions may be incomplete. If the message names a file, check that the node can read it. Otherwise, report the message as a bug.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="coordinator-topic-rejected"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: coordinator-topic-rejected
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition coordinator-topic-rejected
          description: A client needs a group or transaction coordinator, but the cluster rejects the creation of the coordinator's topic. If another topic's name collides with it, delete that topic. If the message names a broker config, such as offsets.topic.num.partitions, restart the nodes without that config. The client's next attempt creates the topic.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="data-loss-accepted"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: data-loss-accepted
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition data-loss-accepted
          description: The node was started with --accept-data-loss, which would also apply to a later start on a wrong directory. Remove --accept-data-loss from the node's settings, and restart the node.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="directory-exposed"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: directory-exposed
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition directory-exposed
          description: The node restricts its clients, but every user of its host can read its data directory. Run "chmod o-rwx" on the data directory.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="directory-volatile"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: directory-volatile
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition directory-volatile
          description: The data directory is in memory or in a container's writable layer, so a reboot or a new container erases it. Stop the node, move the directory to a persistent disk or volume, and set --data-dir.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="few-replicas"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: few-replicas
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition few-replicas
          description: Topics of a cluster have one or two replicas, so they reject writes while one of their nodes is down. With at least three nodes, run "chronik-effect cluster rebalance --replication-factor 3".
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="files-not-deleted"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: files-not-deleted
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition files-not-deleted
          description: The node has failed to delete files, so deleted records stay on its disk and take up space. Make the node's user the owner of those files and their folders, check that the volume is writable, and restart the node.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="flush-paused"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: flush-paused
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition flush-paused
          description: The node cannot move records from its write-ahead log to the partitions' files. It rejects writes once that log is full. Free some disk space, raise the limit of open files, or let the node's user write to the data directory, whichever the message asks for. The flush is retried every second.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="former-directory-needed"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: former-directory-needed
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition former-directory-needed
          description: Partitions are offline, because their last copy may be in a data directory that the node used before. Start the node on its previous directory, or give up the records with "chronik-effect cluster reset-partition".
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="heap-full"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: heap-full
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition heap-full
          description: The node's heap is nearly full, so it rejects new groups, members, topics and other entries, and some fetches wait for their deadline. Stop the application that keeps adding something, and delete what is unused. Or give the node more memory. The condition clears once a garbage collection finds room.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="internal-log-unreadable"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: internal-log-unreadable
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition internal-log-unreadable
          description: A coordinator or the schema registry cannot read its partition, so its groups, transactions or schemas are unavailable. If the partition also has the condition replica-failed, follow its remedy. Otherwise, check the node's disk, its memory and its limit of open files. The node keeps trying.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="key-set-unavailable"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: key-set-unavailable
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition key-set-unavailable
          description: The node cannot read the keys that verify OAuth tokens. It keeps its last keys, so it rejects new keys and accepts revoked ones. Restore the key server or the file in sasl.oauthbearer.jwks.endpoint.url. The node tries again within 10 seconds.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="memory-low"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: memory-low
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition memory-low
          description: The node has less memory than it needs, so the kernel may kill it under load. Raise the container's memory limit, and restart the node.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="old-files-kept"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: old-files-kept
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition old-files-kept
          description: The node was rebuilt, and has kept old files that may hold records that the cluster does not have. If you need the records, copy them with "chronik-effect salvage". Then run "chronik-effect directory delete PATH --data-dir DIR --execute" for each path.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="only-own-peer"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: only-own-peer
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition only-own-peer
          description: The --peer flags of a node in a cluster name no other node, so a start with an empty disk could create a second cluster. Add the other nodes to --peer and restart the node.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="peer-rejected"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: peer-rejected
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition peer-rejected
          description: A process listens at another node's address, but the handshake with it fails. Its cluster secret, cluster ID, node ID or TLS settings do not match. Give both nodes the same cluster secret, --peer list and trusted CA, and restart the one that you changed. If the cluster IDs differ, one of them runs on another cluster's data directory.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="peer-unreachable"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: peer-unreachable
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition peer-unreachable
          description: The node cannot connect to another node that is running, so the two cannot replicate to each other. The next failure may leave partitions without a quorum. Check the network and the firewall between the two nodes, and the other node's address in --peer. The node reconnects automatically.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="plaintext-peers"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: plaintext-peers
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition plaintext-peers
          description: The peer port still accepts connections without TLS, which is meant only for the change to TLS. When all nodes use TLS, restart each without security.inter.broker.allow.plaintext.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="reassignment-throttle"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 1d
        labels:
          severity: warning
          code: reassignment-throttle
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition reassignment-throttle
          description: A replication throttle is set. It also slows down the rebuild of a failed replica. When the reassignment has ended, remove the throttle with "chronik-effect config alter broker --unset leader.replication.throttled.rate", and likewise for follower.replication.throttled.rate.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="records-held"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: records-held
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition records-held
          description: "A topic keeps records beyond its retention time, because they are unfinished: a share group is behind, no worker has started yet, or dead letters are waiting. The disk can fill up. Start the workers, or redrive or discard the dead letters. Delete a group that is unused. To let unfinished records expire, set the config that the message names on the topic, which also works on a full disk. The warning ends with the next retention check."
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="schema-topic-unsafe"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: schema-topic-unsafe
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition schema-topic-unsafe
          description: The schema registry's topic would lose or hide schemas, because it has several partitions or is not only compacted. The registry rejects writes. Run "chronik-effect topic alter _schemas --config cleanup.policy=compact". If the topic has several partitions, create it again with one.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="session-extended"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: session-extended
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition session-extended
          description: A node was recently silent but had not failed, so the controller now waits longer before a failover. The timeout recovers by itself. If the condition stays, look for an overloaded host.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="share-coordinator-unreachable"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: share-coordinator-unreachable
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition share-coordinator-unreachable
          description: The node cannot reach a share group's coordinator, so the partitions that it leads deliver no records to that group. The group's other partitions continue. Repair the connection between the two nodes, as for peer-unreachable. If that takes time, stop one of the two nodes, and the others take over its roles. No record loses a delivery attempt.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="shared-address"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: critical
          code: shared-address
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition shared-address
          description: Several nodes advertise the same address, so requests reach the wrong node. Restart each node with its own --advertised-addr.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="short-session"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: short-session
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition short-session
          description: One late heartbeat can end the node's session, so a healthy node may reject writes. Restart the node with a broker.session.timeout.ms of at least twice its broker.heartbeat.interval.ms.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="stray-files"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: stray-files
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition stray-files
          description: The node has set aside files that are damaged, or that it has no record of. They may hold the only copy of some records. If you need their records, read them with "chronik-effect salvage". Then list the files with "chronik-effect directory list --data-dir DIR", and delete each one with "chronik-effect directory delete FILE --data-dir DIR --execute".
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="sync-unsupported"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: sync-unsupported
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition sync-unsupported
          description: The file system or the runtime cannot make writes durable, so a power loss may lose acknowledged records. Move the directory to a local disk or a named volume. On macOS, run the broker with Node instead of Bun.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="unfinished-cutover"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 1d
        labels:
          severity: warning
          code: unfinished-cutover
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition unfinished-cutover
          description: The cutover of mirrored topics has begun and has not finished, so they neither follow their source nor accept writes. If "chronik-effect mirror cutover" is not running, run it again.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="unfinished-restore"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 1d
        labels:
          severity: warning
          code: unfinished-restore
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition unfinished-restore
          description: The restore of a topic has begun and has not finished. Clients cannot use the topic, or it has no retention and no compaction. If "chronik-effect restore" is not running, run it again. Delete the topic only if no producer has written to it.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="unfinished-upgrade"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 1d
        labels:
          severity: warning
          code: unfinished-upgrade
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition unfinished-upgrade
          description: A node supports a newer data format than the cluster uses. Features that need the new format are rejected until the upgrade ends. Run the new release on every node, and free space on any full disk. If the upgrade is held, or does not end by itself, run "chronik-effect cluster finish-upgrade".
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="user-import-failing"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: user-import-failing
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition user-import-failing
          description: The node cannot import a user file from its data directory, so that user cannot log in. Delete the file, and run "chronik-effect user add --data-dir" again. If the message names the folder, let the node's user read it, and restart the node.
      - alert: ChronikCondition
        expr: max by (cluster) (chronik_conditions{code="writes-wait-for-flush"} * on (job, instance) group_left (cluster) chronik_node_info) > 0
        for: 15m
        labels:
          severity: warning
          code: writes-wait-for-flush
        annotations:
          summary: Cluster {{ $labels.cluster }} has the condition writes-wait-for-flush
          description: The write-ahead log is full, and the node is slow to move one topic's records to their files. Writes to all topics wait, and can time out. If the topic has many small segments, raise its segment.ms or segment.bytes, or delete it. Otherwise, use a faster disk, or limit the producers with a quota. The writes continue when the flush ends.
