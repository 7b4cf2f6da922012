/** Checks a writer's acknowledgments against the partition's log. */

import type { Contact } from "../../support/cluster/Contact.ts"
import { readPartition } from "../../support/readPartition.ts"
import type { Forget } from "./Receipts.ts"
import type { Writer } from "./Writer.ts"

/** Checks that the log holds the records of its one producer and nothing else. The writer may be running. */
export const verify = async (contact: Contact, writer: Writer): Promise<Forget> => {
  const { topic, partition } = writer.target
  const { forgotten, count } = writer
  const offsets = [...writer.offsets]
  const values = await readPartition(contact, topic, partition, { from: forgotten })
  for (const [i, offset] of offsets.entries()) {
    const [record, there] = [forgotten + i, values[offset]]
    if (there === writer.valueFor(record)) continue
    throw new Error(
      `record ${record} was acknowledged at ${topic}-${partition}/${offset}, but the log has ${there ?? "nothing"}`
    )
  }
  // The record that is in flight may also be in the log.
  if (values.length > writer.count + 1) {
    throw new Error(`${topic}-${partition} has ${values.length} records, but ${writer.count} were acknowledged`)
  }
  return () => writer.forget(count)
}
