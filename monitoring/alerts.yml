# Alert rules for Prometheus. Load them with `rule_files`; thresholds are where somebody should look, not where data is lost.
groups:
  - name: chronik-effect
    rules:
      - alert: ChronikPartitionsWithoutLeader
        expr: max(chronik_partitions_leaderless) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions have no leader: nobody can write to them or read them"
          description: Too few of their replicas are up. Start the nodes that are down.
      - alert: ChronikPartitionsFailed
        expr: chronik_partitions_offline > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.instance }} failed and take nothing"
          description: The node's log says why. The others go on; a restart of the node opens them again.
      - alert: ChronikProduceRefused
        expr: chronik_partitions_under_min_isr > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} refuse acks=all"
          description: Fewer replicas are in sync than min.insync.replicas asks for.
      - alert: ChronikPartitionsRejectWrites
        expr: chronik_partitions_rejecting_writes > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} reject writes"
          description: The leader is sick, or too few replicas are in sync. `chronik-effect cluster status` gives the reason.
      - alert: ChronikNodeProblem
        expr: chronik_node_problems > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Node {{ $labels.node }} reports {{ $labels.kind }}"
          description: "`chronik-effect cluster status` and the node's log say what failed and what to do."
      - alert: ChronikLogFull
        expr: chronik_wal_full == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no room for its log and refuses what is produced"
          description: Make room on the disk; the node goes on by itself.
      - alert: ChronikNoMetadataLeader
        expr: chronik_metadata_has_leader == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows no leader of the metadata log"
          description: Topics cannot be changed and no new leaders are named until a majority of the nodes is connected.
      - alert: ChronikNodeFenced
        expr: max(chronik_nodes_fenced) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} nodes are silent"
          description: Their partitions are led by others. One more failure may stop some of them.
      - alert: ChronikUnderReplicated
        expr: chronik_partitions_under_replicated > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} partitions led by {{ $labels.instance }} have a replica that is behind"
          description: chronik_replica_lag_records says which node is behind, and by how much.
      - alert: ChronikDiskSoonFull
        expr: >-
          predict_linear(chronik_disk_free_bytes[6h], 24 * 3600) < 0
          and chronik_disk_free_bytes / chronik_disk_total_bytes < 0.3
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} is full within a day if it goes on like this"
          description: Shorten retention.ms or retention.bytes of the largest topics, or add space.
      - alert: ChronikDiskSlow
        expr: histogram_quantile(0.99, rate(chronik_wal_sync_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "One sync in a hundred of {{ $labels.instance }} takes more than a quarter of a second"
          description: Each produce waits for a sync. Look for other programs that write to the same disk.
      - alert: ChronikEventLoopBlocked
        expr: histogram_quantile(0.99, rate(chronik_event_loop_delay_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The event loop of {{ $labels.instance }} often stands still for more than 100 ms"
          description: The processor is too busy, or the memory too small (chronik_garbage_collection_seconds).
      - alert: ChronikFibersRestart
        expr: sum by (instance, part) (increase(chronik_fiber_restarts_total[15m])) > 5
        labels: { severity: warning }
        annotations:
          summary: "Fibers of {{ $labels.part }} on {{ $labels.instance }} die and are started again"
          description: This is a defect. The node's log has the causes; please report them.
      - alert: ChronikGroupFallsBehind
        expr: chronik_group_lag_records > 10000 and deriv(chronik_group_lag_records[30m]) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.group }} is {{ $value }} records behind on {{ $labels.topic }}, and falls further"
          description: Its consumers are slower than the producers. Add consumers, up to the number of partitions.
