/** The topics whose records are the state of the cluster or of a job queue. */

import { SCHEMAS_TOPIC } from "@chronik-effect/core/metadata/RegistryNodes.ts"
import type { Finding, Sentences } from "@chronik-effect/core/model/Reason.ts"
import { REDRIVE_PREFIX, RETRY_PREFIX, WAIT_PREFIX } from "@chronik-effect/queue/topics/JobTopics.ts"
import { warningsFrom } from "../engine/Plan.ts"

/** A name that ends with a dot is a prefix. */
const ROLES: ReadonlyArray<readonly [name: string, holds: string, loss: string]> = [
  ["__consumer_offsets", "the committed offsets of every group", "consumers will skip or repeat records"],
  ["__transaction_state", "the states of all transactions", "open transactions will block read_committed consumers"],
  ["__share_group_state", "the offsets of every share group", "consumers will skip or repeat records"],
  [SCHEMAS_TOPIC, "the schemas of the registry", "records that use a schema cannot be decoded"],
  [WAIT_PREFIX, "the waiting jobs of a queue", "those jobs will never run"],
  [RETRY_PREFIX, "the retries of a queue", "unfinished retries will never run"],
  [REDRIVE_PREFIX, "the marks of redriven and discarded jobs", "a redrive will run those jobs again"]
]

export const roleOf = (topic: string): (typeof ROLES)[number] | undefined =>
  ROLES.find(([name]) => (name.endsWith(".") ? topic.startsWith(name) : topic === name))

const SENTENCES: Sentences<{ readonly _tag: "internal-topic"; readonly topic: string }> = {
  "internal-topic": ({ topic }) => {
    const [, holds, loss] = roleOf(topic)!
    return `The internal topic ${topic} holds ${holds}. Without them, ${loss}.`
  }
}

/** Returns the warning for a change that deletes records of such a topic. */
export const roleWarnings = (topic: string): ReadonlyArray<Finding> =>
  warningsFrom(SENTENCES, [roleOf(topic) && { _tag: "internal-topic", topic }])
