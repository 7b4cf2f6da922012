/** Renders the reference of the states that a group can have in a partition. */
import { DEEDS } from "@chronik-effect/core/group/model/Rebalances.ts"
import { PAUSE_MS } from "@chronik-effect/core/model/GroupPartitionState.ts"
import { STATE_TAGS, STATES } from "@chronik-effect/core/model/StateTexts.ts"
import { THROTTLED_MS } from "@chronik-effect/core/quota/RecentThrottles.ts"
import { code, page, prose, table } from "./markdown.ts"

export const groupStatesPage = (): string =>
  page(
    "States of a group",
    "A group has one state in each of its partitions. [`group describe`](../applications.md#a-consumer-gets-nothing), the console and the admin API show it, " +
      "with its cause and its remedy. The table starts with the state that most needs attention.",
    table(
      ["State", "Tag", "Meaning", "Remedy"],
      STATE_TAGS.map((tag) => [STATES[tag].label, code(tag), prose(STATES[tag].summary), prose(STATES[tag].remedy)])
    ),
    `A group is \`not advancing\` once records have waited for ${PAUSE_MS / 1_000} s without a change of its offset. ` +
      "A consumer that commits less often therefore has this state between its commits. While a member works off a backlog in one partition, its others are `advancing`, with the trend `waiting-turn`.",
    "If members have joined three times or more while records were waiting, the state says how often, and has the command that shows the next record.",
    "A consumer that assigns its own partitions is no member. It counts as running from its third commit on, because one or two commits may be resets. The protocol does not tell its commits from resets, so three resets within ten minutes count too, and the state then has `hasNoMember`.",
    "In `group describe --json` and the admin API, each position has a `diagnosis`. Its `reason._tag` is the tag, and its `remedy` is absent if there is nothing to do. " +
      "Without a commit, the position's `lag` is an upper bound, which `lagMax` repeats.",
    "The reason `no-member` can have `hasHung`, if the last member left with records that had waited for four minutes, or without any commit. " +
      "It can have `wasService`, if members had the partition for a day or more. Neither affects a state, a remedy or an alert.",
    "Apache Kafka does not say when a group last moved, so `advancing` and `not advancing` are `unknown` there.",
    "## Members",
    "`group describe` lists each member with its number of `PARTITIONS`, the topics that it `SUBSCRIBES` to, and whether it is `THROTTLED`. " +
      "A subscribed topic in which the group has neither an offset nor a member has one row, which says `not assigned`, `empty` or `no such topic`.",
    `\`THROTTLED\` names the quota that has paused the member's client id and host on any node in the last ${THROTTLED_MS / 1_000} s. ` +
      "It is `unknown` if a node does not respond or runs 0.2.0, and on Apache Kafka. The state of a throttled member's partition has `throttledBy`.",
    "## Rebalances",
    "`group describe` and the console show the last five rebalances, and the event `rebalanced` reports each, unless a classic group has become empty. They name the trigger, and the client's own reason if it has sent one. " +
      "A coordinator forgets them when it restarts or moves.",
    table(
      ["Trigger", "Text"],
      Object.entries(DEEDS).map(([kind, text]) => [code(kind), text])
    ),
    "A client that notices by itself that it has exceeded its poll interval leaves, so the trigger is `left`. Java sends that as its reason.",
    "## Records that were deleted unread",
    "A consumer group's `deleted` is a total. It counts the offsets between the group's commit and the start of the log, and keeps them once a commit has `passed` them. " +
      "That commit adds the event `records-lost`, and raises `chronik_group_lost_records_total`. `doctor` and the alert report the loss for an hour from then. " +
      "`group describe` and the console show it until the offset is deleted or expires.",
    "The total is an upper bound, because an offset may have had no record, and a consumer may have read records that it had not committed.",
    table(
      ["Case", "Counts"],
      [
        ["Retention or DeleteRecords removes records beyond the commit", "Yes, each offset once"],
        ["A reset passes records that are already deleted", "Yes"],
        ["A reset or a consumer skips records that exist", "No"],
        [
          "A consumer commits an offset below the start of the log",
          "Not up to that offset, because it had fetched those records"
        ],
        ["A consumer commits a negative offset, as KafkaJS does when its records are gone", "Yes"],
        ["Compaction removes records", "No"],
        ["A transaction commits the offset", "Yes, unless it aborts"],
        ["A commit passes a single offset in a log with transactions", "No, because it is usually a marker"],
        ["The group's first commit in the partition, or one that a mirror copies", "No"],
        ["The topic is deleted, and created again", "No. The total starts at 0"]
      ]
    ),
    "The total is stored with the offset, so it survives a restart or a move of the coordinator. It is only in memory while the cluster uses data format 20, and if a commit sets its own retention. " +
      "If the coordinator has no replica of the partition, it counts a loss about 2 s after the commit, and stores it with the next one. A loss is not counted if that partition's leader or the coordinator runs 0.2.0."
  )
