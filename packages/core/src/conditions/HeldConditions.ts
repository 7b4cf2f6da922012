/** The condition of a topic that keeps unfinished work beyond its retention time. */

import { printable, shortened } from "../base/Printable.ts"
import { command, nameOr } from "../text/Command.ts"
import { sizeText } from "../text/Units.ts"
import type { Rows } from "./Row.ts"

export type HeldReason = {
  readonly _tag: "records-held"
  readonly topic: string
  /** Empty if the records wait for no known group. With `first-group`, a group that has skipped them. */
  readonly group: string
  /** A share group whose offsets are unknown may need any record. */
  readonly areOffsetsKnown: boolean
  /** Present if the topic has `retention.unfinished=keep`. Without it, a group keeps the records by default. */
  readonly waitsFor?: "group" | "first-group" | "redrive"
  /** The size of the segments that would have expired. */
  readonly bytes: number
}

/** Returns why the topic keeps the records, and the step that frees them. */
function explanationOf({ group, areOffsetsKnown, waitsFor }: HeldReason): readonly [why: string, step: string] {
  const name = group === "" ? "some share groups" : `share group ${printable(shortened(group))}`
  if (!areOffsetsKnown) return [`the offsets of ${name} are unavailable`, 'Check "cluster status".']
  if (waitsFor === "first-group")
    return group === ""
      ? ["no share group reads the topic", "Start a worker, and check its topic's name."]
      : [
          `${name} has skipped the oldest ones, and no other group has finished them`,
          'Start a worker in a new group, or run "group reset" with --to-earliest on this one.'
        ]
  if (waitsFor === "redrive") {
    const owner = nameOr(group, "GROUP") || "GROUP"
    return [
      "it has dead letters that are neither redriven nor discarded",
      `Run "${command("group redrive", owner)}" or "${command("group discard", owner, { "--all": true })}". If the group was deleted, start one of its workers first.`
    ]
  }
  // With `keep`, the deletion of a topic's only group frees nothing.
  const step =
    waitsFor === "group"
      ? "Start the group's workers. If only other groups need the topic, delete this one."
      : "Start the group's workers, or delete the group if it is unused."
  return [`${name} has not finished them`, step]
}

function heldSentence(reason: HeldReason): string {
  const [why] = explanationOf(reason)
  const time = reason.waitsFor === undefined ? "the default" : "its"
  return `Topic ${reason.topic} keeps records beyond ${time} retention time, because ${why}. They take up ${sizeText(reason.bytes)}.`
}

function heldAdvice(reason: HeldReason): ReadonlyArray<string> {
  const [, step] = explanationOf(reason)
  const config = reason.waitsFor === undefined ? "retention.ms" : "retention.unfinished=expire"
  return [step, `To let such records expire, set ${config} on the topic.`]
}

export const HELD_CONDITIONS: Rows<HeldReason> = {
  "records-held": {
    severity: "warning",
    summary:
      "A topic keeps records beyond its retention time, because they are unfinished: a share group is behind, no worker has started yet, or dead letters are waiting. The disk can fill up.",
    remedy:
      "Start the workers, or redrive or discard the dead letters. Delete a group that is unused. To let unfinished records expire, set the config that the message names on the topic, which also works on a full disk. The warning ends with the next retention check.",
    observation: heldSentence,
    advice: heldAdvice
  }
}
