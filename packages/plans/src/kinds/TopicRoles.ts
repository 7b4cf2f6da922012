/** The topics whose records are the state of the cluster or of a job queue. */

import type { Finding, Sentences } from "@chronik-effect/core/model/Reason.ts"
import { roleOf, type TopicRole } from "@chronik-effect/core/model/TopicRoles.ts"
import { warningsFrom } from "../engine/Plan.ts"

const LOSSES: Partial<Record<TopicRole, readonly [holds: string, loss: string]>> = {
  offsets: ["the committed offsets of every group", "consumers will skip or repeat records"],
  transactions: ["the states of all transactions", "open transactions will block read_committed consumers"],
  "share-state": ["the offsets of every share group", "consumers will skip or repeat records"],
  schemas: ["the schemas of the registry", "records that use a schema cannot be decoded"],
  wait: ["the waiting jobs of a queue", "those jobs will never run"],
  retry: ["the retries of a queue", "unfinished retries will never run"],
  redrive: ["the marks of redriven and discarded jobs", "a redrive will run those jobs again"]
}

export function stateIn(topic: string): readonly [holds: string, loss: string] | undefined {
  const role = roleOf(topic)
  return role && LOSSES[role]
}

const KEYED: ReadonlyArray<TopicRole | undefined> = ["offsets", "transactions", "schemas"]

/** Whether the newest record of each key is all that such a topic needs. */
export const isKeyed = (topic: string): boolean => KEYED.includes(roleOf(topic))

const SENTENCES: Sentences<{ readonly _tag: "internal-topic"; readonly topic: string }> = {
  "internal-topic": ({ topic }) => {
    const [holds, loss] = stateIn(topic)!
    return `The internal topic ${topic} holds ${holds}. Without them, ${loss}.`
  }
}

/** Returns the warning for a change that deletes records of such a topic. */
export const roleWarnings = (topic: string): ReadonlyArray<Finding> =>
  warningsFrom(SENTENCES, [stateIn(topic) && { _tag: "internal-topic", topic }])
