/** Renders the reference of the states that a group can have in a partition. */
import { PAUSE_MS } from "@chronik-effect/core/model/GroupPartitionState.ts"
import { STATE_TAGS, STATES } from "@chronik-effect/core/model/StateTexts.ts"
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
    "Apache Kafka does not say when a group last moved, so `advancing` and `not advancing` are `unknown` there."
  )
