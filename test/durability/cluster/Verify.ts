/** Checks a writer's acknowledgments against the partition's log. */
import { readPartition } from "../readPartition.ts"
import type { Writer } from "./Writer.ts"

/** Checks that the log holds the records of its one producer and nothing else. */
export const verify = async (bootstrap: string, { target, offsets }: Writer): Promise<void> => {
  const { topic, partition } = target
  const values = await readPartition(bootstrap, topic, partition)
  for (const [record, offset] of offsets.entries()) {
    const there = values[offset]
    if (there === `${partition}:${record}`) continue
    throw new Error(
      `record ${record} was acknowledged at ${topic}-${partition}/${offset}, but the log has ${there ?? "nothing"}`
    )
  }
  // The record that was in flight when the run ended may also be in the log.
  if (values.length > offsets.length + 1) {
    throw new Error(`${topic}-${partition} has ${values.length} records, but ${offsets.length} were acknowledged`)
  }
}
