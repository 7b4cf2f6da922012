# Cases for `promtool test rules`.
rule_files: [../../monitoring/alerts.yml]
tests:
  - name: one node of a cluster fails its scrapes, beside a healthy cluster and another program that is down
    interval: 1m
    input_series:
      - { series: 'up{job="log",instance="a1"}', values: 1+0x5 0+0x20 }
      - { series: 'chronik_node_info{job="log",instance="a1",node="1",cluster="a"}', values: 1+0x5 stale }
      - { series: 'up{job="log",instance="a2"}', values: 1+0x25 }
      - { series: 'chronik_node_info{job="log",instance="a2",node="2",cluster="a"}', values: 1+0x25 }
      - { series: 'chronik_nodes_fenced{job="log",instance="a2"}', values: 0+0x5 1+0x20 }
      - { series: 'chronik_partitions_leaderless{job="log",instance="a2"}', values: 0+0x5 4+0x20 }
      - { series: 'chronik_node_info{job="log",instance="b1",node="1",cluster="b"}', values: 1+0x25 }
      - { series: 'chronik_nodes_fenced{job="log",instance="b1"}', values: 0+0x25 }
      - { series: 'up{job="web",instance="w1"}', values: 0+0x25 }
    promql_expr_test:
      - { expr: ALERTS, eval_time: 5m, exp_samples: [] }
      - expr: count by (alertname, instance, cluster) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="ChronikNodeDown",instance="a1"}', value: 1 }
          - { labels: '{alertname="ChronikNodeFenced",cluster="a"}', value: 1 }
          - { labels: '{alertname="ChronikPartitionsWithoutLeader",cluster="a"}', value: 1 }

  - name: every target of a cluster vanishes, while a pod of another cluster returns at a new address
    interval: 1m
    input_series:
      - { series: 'up{job="pods",instance="a1"}', values: 1+0x5 stale }
      - { series: 'chronik_node_info{job="pods",instance="a1",node="1",cluster="a"}', values: 1+0x5 stale }
      - { series: 'chronik_node_info{job="pods",instance="old",node="1",cluster="b"}', values: 1+0x5 stale }
      - { series: 'chronik_node_info{job="pods",instance="new",node="1",cluster="b"}', values: _x6 1+0x20 }
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples: [{ labels: '{alertname="ChronikClusterDown",cluster="a"}', value: 1 }]

  # Evaluating a day is slow, so these checks share one case.
  - name: under any job name, a node is down for over a day, and a labeled one has never responded; a restore and a throttle warn only after a day
    interval: 1m
    input_series:
      - { series: 'up{job="log",instance="a1"}', values: 1 0+0x1500 }
      - { series: 'chronik_node_info{job="log",instance="a1",node="1",cluster="a"}', values: 1 stale }
      - { series: 'up{job="log",instance="a2",app="chronik-effect"}', values: 0+0x1500 }
      - { series: 'up{job="log",instance="web"}', values: 0+0x1500 }
      - { series: 'chronik_node_info{job="log",instance="b1",node="1",cluster="b"}', values: 1+0x1500 }
      - { series: 'chronik_conditions{job="log",instance="b1",code="unfinished-restore",severity="problem"}', values: 1+0x1500 }
      - { series: 'chronik_conditions{job="log",instance="b1",code="reassignment-throttle",severity="warning"}', values: 1+0x1500 }
    promql_expr_test:
      - { expr: 'ALERTS{alertname="ChronikCondition",alertstate="firing"}', eval_time: 23h, exp_samples: [] }
      - expr: count by (code, severity) (ALERTS{alertname="ChronikCondition",alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - { labels: '{code="unfinished-restore",severity="warning"}', value: 1 }
          - { labels: '{code="reassignment-throttle",severity="warning"}', value: 1 }
      - expr: count by (instance) (ALERTS{alertname="ChronikNodeDown",alertstate="firing"})
        eval_time: 25h
        exp_samples: [{ labels: '{instance="a1"}', value: 1 }, { labels: '{instance="a2"}', value: 1 }]

  - name: the only node has never responded
    interval: 1m
    input_series:
      - { series: 'up{job="chronik-effect",instance="a1"}', values: 0+0x10 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 8m
        exp_samples:
          - { labels: '{alertname="ChronikNodeDown"}', value: 1 }
          - { labels: '{alertname="ChronikNoMetrics"}', value: 1 }

  - name: jobs are lost in new series and in old ones, while a group with earlier losses moves to another node
    interval: 10m
    input_series:
      - { series: 'chronik_share_group_discarded_records_total{job="a",instance="1",group="new",topic="t"}', values: _x12 1+0x12 }
      - { series: 'chronik_share_group_discarded_records_total{job="a",instance="1",group="old",topic="t"}', values: 5+0x11 6+0x12 }
      - { series: 'chronik_share_group_discarded_records_total{job="a",instance="1",group="reset",topic="t"}', values: 5+0x11 1+0x12 }
      - { series: 'chronik_share_group_discarded_records_total{job="a",instance="1",group="well",topic="t"}', values: _x12 0+0x12 }
      - { series: 'chronik_share_group_discarded_records_total{job="a",instance="1",group="moved",topic="t"}', values: 5+0x11 stale }
      - { series: 'chronik_share_group_discarded_records_total{job="a",instance="2",group="moved",topic="t"}', values: _x12 5+0x12 }
      - { series: 'chronik_share_group_deleted_records_total{job="a",instance="1",group="new",topic="t"}', values: _x12 1+0x12 }
      - { series: 'chronik_share_records_total{job="a",instance="1",event="discarded"}', values: 0+0x11 3+0x12 }
      - { series: 'chronik_share_records_total{job="unnamed",instance="3",event="discarded"}', values: 0+0x11 1+0x12 }
    promql_expr_test:
      - expr: count by (alertname, job, group) (ALERTS{alertstate="firing",job!=""})
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="ChronikJobsDiscarded",job="a",group="new"}', value: 1 }
          - { labels: '{alertname="ChronikJobsDiscarded",job="a",group="old"}', value: 1 }
          - { labels: '{alertname="ChronikJobsDiscarded",job="a",group="reset"}', value: 1 }
          - { labels: '{alertname="ChronikJobsDiscarded",job="unnamed"}', value: 1 }
          - { labels: '{alertname="ChronikUnfinishedRecordsDeleted",job="a",group="new"}', value: 1 }
      - { expr: 'ALERTS{job!=""}', eval_time: 190m, exp_samples: [] }

  - name: certificates have 30 days, 10 days and no time left, and one is renewed
    interval: 1m
    input_series:
      - { series: 'chronik_conditions{code="certificate-expiring"}', values: 2+0x5 }
      - { series: 'chronik_certificate_expiry_timestamp_seconds{instance="2",listener="SSL",subject="short-lived"}', values: 80000+0x5 }
      - { series: 'chronik_certificate_expiry_timestamp_seconds{listener="outgoing",subject="old root"}', values: 1+0x5 }
      - { series: 'chronik_certificate_expiry_timestamp_seconds{listener="SSL",subject="good"}', values: 2592000+0x5 }
      - { series: 'chronik_certificate_expiry_timestamp_seconds{listener="SSL",subject="soon"}', values: 864000+0x5 }
      - { series: 'chronik_certificate_expiry_timestamp_seconds{listener="peer",subject="soon"}', values: 864000+0x5 }
      - { series: 'chronik_certificate_expiry_timestamp_seconds{listener="SSL",subject="expired"}', values: 1+0x5 }
      - { series: 'chronik_certificate_expiry_timestamp_seconds{listener="SSL",subject="renewed"}', values: 1 1 stale }
    promql_expr_test:
      - expr: count by (severity, subject) (ALERTS{alertstate="firing",subject!=""})
        eval_time: 3m
        exp_samples:
          - { labels: '{severity="warning",subject="soon"}', value: 1 }
          - { labels: '{severity="critical",subject="expired"}', value: 1 }

  - name: archives are behind, never complete or forgotten, beside one with a cut-off node and one with a long interval
    interval: 1m
    input_series:
      - { series: 'chronik_archive_lag_seconds{job="down",instance="1"}', values: 5+60x40 5x5 }
      - { series: 'chronik_archive_complete{job="down",instance="1"}', values: 1x45 }
      - { series: 'chronik_archive_problems{job="down",instance="1"}', values: 1x40 0x5 }
      - { series: 'chronik_archive_lag_max_seconds{job="down",instance="1"}', values: 10x45 }
      - { series: 'chronik_archive_lag_seconds{job="down",instance="restarting"}', values: 1x45 }
      - { series: 'chronik_archive_complete{job="down",instance="restarting"}', values: 0x45 }
      - { series: 'chronik_conditions{job="down",instance="1",code="archive-failing"}', values: 1x40 0x5 }
      - { series: 'chronik_conditions{job="down",instance="1",code="offload-behind"}', values: 1x40 0x5 }
      - { series: 'chronik_conditions{job="never",instance="1",code="archive-incomplete"}', values: 1x40 0x5 }
      - { series: 'chronik_conditions{job="well",instance="cut",code="archive-behind"}', values: 0x5 1x40 }
      - { series: 'chronik_archive_complete{job="rehearsal",instance="1"}', values: 0x45 }
      - { series: 'chronik_archive_complete{job="never",instance="1"}', values: 0x40 1x5 }
      - { series: 'chronik_archive_warnings{job="lost",instance="1",kind="tier"}', values: 1x40 stale }
      - { series: 'chronik_archive_warnings{job="down",instance="1",kind="sweep"}', values: 1x40 stale }
      - { series: 'chronik_conditions{job="down",instance="1",code="tiered-reads-failing"}', values: 1x39 0x6 }
      - { series: 'chronik_conditions{job="well",instance="1",code="tiered-reads-failing"}', values: 0x33 1 0x10 }
      - { series: 'chronik_archive_offload_backlog_bytes{job="down",instance="1"}', values: 200x40 9x5 }
      - { series: 'chronik_archive_enabled{job="forgotten",instance="1"}', values: 0x40 stale }
      - { series: 'chronik_archive_lag_seconds{job="well",instance="1"}', values: 200x45 }
      - { series: 'chronik_archive_complete{job="well",instance="1"}', values: 1x45 }
      - { series: 'chronik_archive_lag_max_seconds{job="well",instance="1"}', values: 300x45 }
      - { series: 'chronik_archive_lag_seconds{job="well",instance="cut"}', values: 5+60x45 }
      - { series: 'chronik_archive_complete{job="well",instance="cut"}', values: 1x45 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing",job!=""}', eval_time: 4m, exp_samples: [] }
      - expr: count by (alertname, job) (ALERTS{alertstate="firing",job!=""})
        eval_time: 35m
        exp_samples:
          - { labels: '{alertname="ChronikArchiveBehind",job="down"}', value: 1 }
          - { labels: '{alertname="ChronikArchiveFailing",job="down"}', value: 1 }
          - { labels: '{alertname="ChronikArchiveWarning",job="down"}', value: 1 }
          - { labels: '{alertname="ChronikTieredRecordsLost",job="lost"}', value: 1 }
          - { labels: '{alertname="ChronikTieredReadsFailing",job="down"}', value: 1 }
          - { labels: '{alertname="ChronikOffloadBehind",job="down"}', value: 1 }
          - { labels: '{alertname="ChronikArchiveIncomplete",job="never"}', value: 1 }
          - { labels: '{alertname="ChronikArchiveNotConfigured",job="forgotten"}', value: 1 }
      - { expr: 'ALERTS{job!=""}', eval_time: 44m, exp_samples: [] }
  - name: a limit fills up, and its coordinator moves
    interval: 1m
    input_series:
      - { series: 'chronik_limit_usage_ratio{job="old",instance="1",limit="groups"}', values: 0.7x4 0.8x2 0x12 }
      - { series: 'chronik_limit_usage_ratio{job="old",instance="2",limit="groups"}', values: 0x7 0.9x7 0.1x4 }
      - { series: 'chronik_conditions{job="old",instance="1",code="limit-nearly-full"}', values: 0x4 1x2 0x12 }
      - { series: 'chronik_conditions{job="old",instance="2",code="limit-nearly-full"}', values: 0x7 1x7 0x4 }
      - { series: 'chronik_limit_usage_ratio{job="old",instance="1",limit="acls"}', values: 0.79x20 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing",job!=""}', eval_time: 9m, exp_samples: [] }
      - expr: count by (alertname, limit) (ALERTS{alertstate="firing",job!=""})
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="ChronikLimitNear",limit="groups"}', value: 1 }
      - { expr: 'ALERTS{job!=""}', eval_time: 18m, exp_samples: [] }

  - name: groups are stuck in each way, beside groups that commit late, start slowly or run once a day
    interval: 1m
    input_series:
      - { series: 'chronik_group_condition_seconds{group="stuck",topic="t",code="group-stuck"}', values: 10+60x40 }
      - { series: 'chronik_group_condition_seconds{group="late-commits",topic="t",code="group-stuck"}', values: 25+0x40 }
      - { series: 'chronik_group_condition_seconds{group="blocked",topic="t",code="group-blocked"}', values: 10+60x40 }
      - { series: 'chronik_group_condition_seconds{group="long-transactions",topic="t",code="group-blocked"}', values: 50+0x40 }
      - { series: 'chronik_group_condition_seconds{group="rebalancing",topic="t",code="group-rebalancing"}', values: 10+60x40 }
      - { series: 'chronik_group_condition_seconds{group="crash-loop",topic="t",code="group-not-committing"}', values: 10 stale 130 stale 250 stale 370 stale 490 stale 610 stale 730 stale 850 stale 970 stale 1090 stale 1210 }
      - { series: 'chronik_group_condition_seconds{group="slow-start",topic="t",code="group-not-committing"}', values: 10+60x4 stale }
      - { series: 'chronik_group_condition_seconds{group="nightly",topic="t",code="group-without-member"}', values: 82800+60x40 }
      - { series: 'chronik_group_condition_limit_seconds{group="nightly",topic="t",code="group-without-member"}', values: 90000+0x40 }
      - { series: 'chronik_group_condition_seconds{group="hourly",topic="t",code="group-gone"}', values: 600+60x40 }
      - { series: 'chronik_group_condition_limit_seconds{group="hourly",topic="t",code="group-gone"}', values: 4000+0x40 }
      - { series: 'chronik_group_condition_seconds{group="urgent",topic="t",code="group-stuck"}', values: 10+0x9 70+0x30 }
      - { series: 'chronik_group_condition_limit_seconds{group="urgent",topic="t",code="group-stuck"}', values: 60+0x40 }
      - { series: 'chronik_group_condition_seconds{group="forgotten",topic="t",code="group-without-member"}', values: 90000+60x40 }
      - { series: 'chronik_group_condition_seconds{group="hung",topic="t",code="group-gone"}', values: 300+60x40 }
      - { series: 'chronik_group_condition_seconds{group="crashes-with-backoff",topic="t",code="group-gone"}', values: 10+60x4 stale 370+60x4 stale 730+60x4 stale 1090+60x4 }
      - { series: 'chronik_group_condition_seconds{group="every-ten-minutes",topic="t",code="group-gone"}', values: 30+60x9 30+60x9 30+60x9 }
      - { series: 'chronik_group_condition_seconds{group="deployed",topic="t",code="group-gone"}', values: 10+60x5 stale }
      - { series: 'chronik_group_condition_seconds{group="slow",topic="t",code="group-falls-behind"}', values: 900+30x40 }
      - { series: 'chronik_group_condition_seconds{group="burst",topic="t",code="group-falls-behind"}', values: 1000+30x5 stale }
      - { series: 'chronik_group_deleted_records{group="late",topic="t"}', values: 4890+0x40 }
      - { series: 'chronik_group_lost_records_total{group="overtaken",topic="t"}', values: 100+0x40 }
      - { series: 'chronik_group_condition_seconds{group="overtaken",topic="t",code="unread-records-deleted"}', values: 1+60x40 }
      - { series: 'chronik_group_lost_records_total{group="overtaken-long-ago",topic="t"}', values: 100+0x40 }
      - { series: 'chronik_share_group_dead_letters_pending{group="pending",topic="t"}', values: 2+0x40 }
      - { series: 'chronik_group_condition_seconds{group="pending",topic="t",code="dead-letters-pending"}', values: 30+60x40 }
      - { series: 'chronik_share_group_dead_letters_pending{group="busy",topic="t"}', values: 2+0x40 }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing",group!="",group!="forgotten"}', eval_time: 4m, exp_samples: [] }
      - expr: count by (alertname, group) (ALERTS{alertstate="firing",group!=""})
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="ChronikGroupStuck",group="stuck"}', value: 1 }
          - { labels: '{alertname="ChronikGroupStuck",group="urgent"}', value: 1 }
          - { labels: '{alertname="ChronikGroupStuck",group="blocked"}', value: 1 }
          - { labels: '{alertname="ChronikGroupStuck",group="rebalancing"}', value: 1 }
          - { labels: '{alertname="ChronikGroupStuck",group="crash-loop"}', value: 1 }
          - { labels: '{alertname="ChronikGroupStuck",group="forgotten"}', value: 1 }
          - { labels: '{alertname="ChronikGroupGone",group="hung"}', value: 1 }
          - { labels: '{alertname="ChronikGroupGone",group="crashes-with-backoff"}', value: 1 }
          - { labels: '{alertname="ChronikGroupFallsBehind",group="slow"}', value: 1 }
          - { labels: '{alertname="ChronikUnreadRecordsDeleted",group="late"}', value: 1 }
          - { labels: '{alertname="ChronikUnreadRecordsDeleted",group="overtaken"}', value: 1 }
          - { labels: '{alertname="ChronikDeadLettersPending",group="pending"}', value: 1 }

  - name: a state that stays unknown has an alert, but neither a failover nor a missing commit has one
    interval: 1m
    input_series:
      - { series: 'chronik_group_condition_seconds{group="blind",topic="t",code="group-lag-unknown"}', values: 0+0x70 }
      - { series: 'chronik_group_condition_seconds{group="brief",topic="t",code="group-lag-unknown"}', values: _x60 0+0x10 }
      - { series: 'chronik_group_lag_unknown_partitions{group="at-the-end",topic="t"}', values: 2+0x70 }
    promql_expr_test:
      - expr: count by (alertname, group) (ALERTS{alertstate="firing",group!=""})
        eval_time: 65m
        exp_samples:
          - { labels: '{alertname="ChronikGroupLagUnknown",group="blind"}', value: 1 }

  - name: each condition has one alert, however many nodes count it or rules cover it
    interval: 1m
    input_series:
      - { series: 'chronik_node_info{job="log",instance="a1",node="1",cluster="a"}', values: 1+0x60 }
      - { series: 'chronik_node_info{job="log",instance="a2",node="2",cluster="a"}', values: 1+0x60 }
      - { series: 'chronik_conditions{job="log",instance="a1",code="few-replicas",severity="warning"}', values: 1+0x45 0+0x15 }
      - { series: 'chronik_conditions{job="log",instance="a2",code="few-replicas",severity="warning"}', values: 1+0x45 0+0x15 }
      - { series: 'chronik_conditions{job="log",instance="a1",code="shared-address",severity="problem"}', values: 1+0x45 0+0x15 }
      - { series: 'chronik_conditions{job="log",instance="a1",code="disk-stalled",severity="problem"}', values: 1+0x45 0+0x15 }
      - { series: 'chronik_node_problems{job="log",instance="a1",node="1",kind="disk-stalled"}', values: 1+0x45 0+0x15 }
      - { series: 'chronik_conditions{job="log",instance="a1",code="low-disk-space",severity="warning"}', values: 1+0x45 0+0x15 }
      - { series: 'chronik_conditions{job="log",instance="a2",code="low-disk-space",severity="warning"}', values: 1+0x45 0+0x15 }
      - { series: 'chronik_disk_free_bytes{job="log",instance="a2"}', values: 90-1x45 1000+0x15 }
      - { series: 'chronik_disk_total_bytes{job="log",instance="a2"}', values: 1000+0x60 }
    promql_expr_test:
      - expr: count by (alertname, instance, code, severity) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="ChronikCondition",code="few-replicas",severity="warning"}', value: 1 }
          - { labels: '{alertname="ChronikCondition",code="shared-address",severity="critical"}', value: 1 }
          - { labels: '{alertname="ChronikNodeProblem",instance="a1",severity="critical"}', value: 1 }
          - { labels: '{alertname="ChronikDiskLow",instance="a1",code="low-disk-space",severity="warning"}', value: 1 }
          - { labels: '{alertname="ChronikDiskSoonFull",instance="a2",severity="warning"}', value: 1 }
      - { expr: ALERTS, eval_time: 50m, exp_samples: [] }
