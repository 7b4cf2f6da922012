/** The order of the troubleshooting page: what a user sees, and its causes, the most common first. */

export interface Symptom {
  readonly title: string
  /** The causes that are no condition, if they are more common. */
  readonly first?: string
  /** Each code, with a link to the guide for its task. Every code is in one symptom. */
  readonly codes: Readonly<Record<string, string>>
}

const ADDRESS = "[Find a wrong address](listeners.md#find-a-wrong-address)"
const CRASH = "[A crashed node](failures.md#a-crashed-node)"
const DISK = "[A full or stalled disk](failures.md#a-full-or-stalled-disk)"
const HEALTH = "[Check cluster health](operations.md#check-cluster-health)"
const LOST = "[A partition that lost all replicas](failures.md#a-partition-that-lost-all-replicas)"
const FAILOVER = "[Failover time](failures.md#failover-time)"
const RENEW = "[Renew a certificate](security.md#renew-a-certificate)"
const REPLICA = "[A damaged replica](damage.md#a-damaged-replica)"
const OLD_FILES = "[Delete old files](damage.md#delete-old-files)"
const CLOCK = "[When a node doubts its clock](retention.md#when-a-node-doubts-its-clock)"
const SET_UP = "[Set up the archive](backup.md#set-up-the-archive)"
const CHECK = "[Check the archive](backup.md#check-the-archive)"
const BUCKET = "[Bucket permissions](buckets.md#permissions)"
const OUTAGES = "[Outages of the store](buckets.md#outages)"
const TIERS = "[Tiered storage](backup.md#tiered-storage)"
const SLOW = "[A consumer is too slow](applications.md#a-consumer-is-too-slow)"
const NOTHING = "[A consumer gets nothing](applications.md#a-consumer-gets-nothing)"
const LETTERS = "[Dead letters](share-groups.md#dead-letters)"
const SIZING = "[Sizing](deployment.md#sizing)"

export const SYMPTOMS: ReadonlyArray<Symptom> = [
  {
    title: "A client cannot connect or log in",
    first:
      "Run `doctor` with the client's address and settings. Most often, the broker [advertises an address](listeners.md#find-a-wrong-address) that the client cannot reach, " +
      "or the client's [TLS or login](security.md) does not match the port. A client can also be [too old](coming-from-kafka.md#the-oldest-clients), or lack [an ACL](access.md#manage-acls).",
    codes: {
      "certificate-expiring": RENEW,
      "certificate-rejected": RENEW,
      "shared-address": ADDRESS,
      "key-set-unavailable": "[OAUTHBEARER tokens](reference/security.md#oauthbearer-tokens)",
      "user-import-failing": "[SASL authentication](security.md#sasl-authentication)"
    }
  },
  {
    title: "Writes fail or time out",
    first:
      "Clients report `NOT_ENOUGH_REPLICAS`, `LEADER_NOT_AVAILABLE`, `KAFKA_STORAGE_ERROR` or `Message timed out`. " +
      "Look first for [a node that is down](#a-node-is-down-or-out-of-sync), or [a full disk](#a-disk-is-full-or-keeps-growing).",
    codes: {
      "rejecting-writes": "[What an acknowledgement means](failures.md#what-an-acknowledgement-means)",
      leaderless: LOST,
      "few-replicas": "[The number of replicas](operations.md#the-number-of-replicas)",
      "disk-stalled": DISK,
      "writes-wait-for-flush": "[Flushing](internals/data-path.md#flushing)",
      "out-of-descriptors": SIZING,
      "limit-nearly-full": "[Limits that fill up over time](reference/limits.md#limits-that-fill-up-over-time)",
      "former-directory-needed": "[A wrong data directory](failures.md#a-wrong-data-directory)",
      "schema-topic-unsafe": "[The registry's storage](schema-registry.md#clusters-and-storage)"
    }
  },
  {
    title: "A consumer is stuck or behind",
    first: "Run `group describe GROUP`. It shows the state of each partition, and what to do.",
    codes: {
      "group-stuck": "[A bad record blocks a consumer](applications.md#a-bad-record-blocks-a-consumer)",
      "group-falls-behind": SLOW,
      "group-rebalancing": "[Pauses and duplicates](applications.md#pauses-and-duplicates)",
      "group-without-member": NOTHING,
      "group-not-committing": NOTHING,
      "group-gone": NOTHING,
      "group-blocked": NOTHING,
      "group-lag-unknown": "[Lag](monitoring.md#lag-as-time)",
      "share-coordinator-unreachable": "[A cut link](failures.md#a-cut-link-between-two-nodes)",
      "dead-letters-blocked": LETTERS,
      "dead-letters-pending": LETTERS,
      "coordinator-topic-rejected": "[Configure the broker](getting-started.md#configure-the-broker)",
      "internal-log-unreadable": REPLICA,
      "tiered-reads-failing": OUTAGES
    }
  },
  {
    title: "A node is down or out of sync",
    first: "`cluster status` shows each node, and the partitions that wait for it.",
    codes: {
      down: CRASH,
      "under-replicated": CRASH,
      "no-quorum": `${CRASH}, or [A lost majority](failures.md#a-lost-majority) if the nodes cannot return`,
      "no-controller": CRASH,
      "peer-unreachable": "[The peer port](listeners.md#the-peer-port)",
      "peer-rejected": "[Between nodes](security.md#between-nodes)",
      "apply-failing": "[Apply a file when a broker starts](apply.md#when-a-broker-starts)",
      "heap-full": "[Stored state](reference/limits.md#stored-state)",
      "memory-low": SIZING,
      "voters-changing": "[Add a node](operations.md#add-a-node)",
      "controller-failed": "[A failed controller](reference/recovery.md#a-failed-controller)"
    }
  },
  {
    title: "A disk is full or keeps growing",
    first:
      "Reading a record does not delete it: most often, [the retention is too long](applications.md#the-disk-keeps-growing) for the disk.",
    codes: { "low-disk-space": DISK, "disk-full": DISK, "flush-paused": DISK, "offload-behind": TIERS }
  },
  {
    title: "Old records are not deleted",
    first:
      "Retention deletes whole segments, so a record stays until the newest one in its segment has expired too. " +
      "[Records outlive their retention](retention.md#records-outlive-their-retention) shows how to make that sooner. If `doctor` reports none of these codes, that is the cause.",
    codes: {
      "records-held": "[Retention of jobs](queue.md#retention)",
      "compaction-failed": "[A compacted topic keeps old values](retention.md#a-compacted-topic-keeps-old-values)",
      "clock-jumped": CLOCK,
      "files-not-deleted": "[The disk does not shrink](applications.md#the-disk-does-not-shrink)",
      "clock-file-damaged": CLOCK
    }
  },
  {
    title: "Records are missing or damaged",
    first:
      "Most often, [retention has deleted them](applications.md#records-have-vanished). With a backup, you can [restore the topic](backup.md#restore-a-topic).",
    codes: {
      "unread-records-deleted": "[Records have vanished](applications.md#records-have-vanished)",
      "jobs-discarded": LETTERS,
      "unfinished-records-deleted": "[Retention with share groups](share-groups.md#retention)",
      "directory-volatile": "[Common mistakes](operations.md#common-mistakes)",
      "replica-failed": REPLICA,
      "directory-damaged": "[A damaged data directory](damage.md#a-damaged-data-directory)",
      "stray-files": "[Stray files](damage.md#stray-files)",
      "old-files-kept": OLD_FILES,
      "records-conflict": "[Recover truncated records](failures.md#recover-truncated-records)",
      "tiered-records-lost": TIERS,
      "tiered-records-skipped": TIERS
    }
  },
  {
    title: "Requests or failovers are slow",
    first: "[Debugging latency](debugging-latency.md#common-causes) finds the cause of a slow request.",
    codes: {
      "session-extended": FAILOVER,
      "short-session": FAILOVER,
      "session-timeouts-differ": FAILOVER,
      "fiber-restarting": "[Look inside a node](debugging-latency.md#look-inside-a-node-with-fibers)"
    }
  },
  {
    title: "The backup fails or is behind",
    codes: {
      "archive-failing": BUCKET,
      "archive-incomplete": CHECK,
      "archive-behind": OUTAGES,
      "archive-not-configured": SET_UP,
      "archive-settings-differ": SET_UP,
      "archive-unreadable": BUCKET,
      "archive-read-only": "[Rehearse a restore](backup.md#rehearse-a-restore)",
      "archive-continued": "[Two clusters at once](timelines.md#two-clusters-at-once)",
      "archive-ambiguous": "[Two clusters at once](timelines.md#two-clusters-at-once)",
      "archive-points-lost": "[Versioning](buckets.md#versioning)",
      "archive-damaged": CHECK
    }
  },
  {
    title: "The bucket keeps growing",
    first:
      "The archive keeps deleted records for `archive.retention.ms`. [Costs](backup.md#costs) shows what to expect.",
    codes: {
      "archive-old-timelines": "[Retire a timeline](timelines.md#retire-a-timeline)",
      "archive-upkeep-failing": BUCKET
    }
  },
  {
    title: "An operation does not finish",
    codes: {
      "unfinished-upgrade": "[Finish an upgrade](upgrades.md#finish-an-upgrade)",
      "reassignment-throttle": "[Throttle reassignments](operations.md#throttle-reassignments)",
      "unfinished-restore": "[Restore a topic](backup.md#restore-a-topic)",
      "unfinished-cutover": "[Cut over](mirror.md#cut-over)"
    }
  },
  {
    title: "A setting is unsafe or has no effect",
    codes: {
      "acls-not-enforced": "[Turn on ACLs](access.md#turn-on-acls)",
      "directory-exposed": "[Threat model](security.md#threat-model)",
      "sync-unsupported": "[Platforms](platforms.md)",
      "only-own-peer": "[Prevent a second cluster](failures.md#prevent-a-second-cluster)",
      "plaintext-peers": "[Switch a running cluster to TLS](security.md#switch-a-running-cluster-to-tls)",
      "data-loss-accepted": "[A lost disk](failures.md#a-lost-disk)"
    }
  },
  {
    title: "Monitoring is incomplete",
    codes: {
      unchecked: HEALTH,
      "topics-hidden": HEALTH,
      "groups-unchecked": HEALTH,
      unreachable: ADDRESS,
      "collector-failing": "[OpenTelemetry](monitoring.md#opentelemetry)",
      "conditions-incomplete": HEALTH
    }
  }
]
