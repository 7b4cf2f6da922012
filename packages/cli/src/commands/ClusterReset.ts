/** `cluster reset-partition`: makes a partition usable again if its replicas are all lost, or its only one is damaged. */

import { resetPartition } from "@chronik-effect/client/ResetAdmin.ts"
import { REPAIR_PREFIX } from "@chronik-effect/core/protocol/ResetElection.ts"
import type { Parsed } from "../args/Command.ts"
import { EXIT_FAILED, usage } from "../CliFailure.ts"
import { print } from "../render/Output.ts"
import { readInt } from "../settings/Setting.ts"
import { isSet } from "./Flags.ts"
import { withClient } from "./WithClient.ts"

const PARTITION_MAX = 1_000_000

const INTERNAL: ReadonlyMap<string, string> = new Map([
  ["__consumer_offsets", "The groups that are stored in this partition lose their committed offsets."],
  [
    "__transaction_state",
    'The transactional producers that are stored in this partition must restart. Their open transactions block read_committed consumers until you abort them: see "transaction find-hanging".'
  ]
])

const consequences = (topic: string, partition: number): string =>
  INTERNAL.get(topic) ??
  `New records reuse the lost offsets, so a consumer that resumes at its committed offset can skip records. Stop each group, and after the reset run "group reset GROUP --topic ${topic}:${partition} --to-earliest --execute".`

export async function reset(parsed: Parsed): Promise<number> {
  const topic = parsed.arguments[0]!
  const text = parsed.flags.get("partition")?.[0]
  if (text === undefined) throw usage("Specify the partition to reset with --partition.")
  const partition = readInt(text, "--partition", 0, PARTITION_MAX, "a partition")
  const execute = isSet(parsed, "execute")
  const { accepted, message } = await withClient(parsed, (client) => resetPartition(client, topic, partition, execute))
  const name = `${topic}-${partition}`
  if (isSet(parsed, "json")) {
    print(JSON.stringify({ topic, partition, possible: accepted, done: accepted && execute, message }))
  } else if (!accepted) print(`Cannot reset ${name}. ${message}`)
  else if (message.startsWith(REPAIR_PREFIX)) {
    print(`${name}: ${message}`)
    print(
      execute
        ? `${name} has been repaired. The node keeps the damaged files with the suffix .stray.`
        : "Nothing has changed. Restore the damaged files if you have a copy, or add --execute to give up these records."
    )
  } else {
    print(`${name}: ${message}`)
    print(consequences(topic, partition))
    print('If a lost disk returns after the reset, the partition does not use its records. "salvage" can read them.')
    print(execute ? `${name} has been reset.` : "Nothing has changed. Add --execute to reset the partition.")
  }
  return accepted ? 0 : EXIT_FAILED
}
