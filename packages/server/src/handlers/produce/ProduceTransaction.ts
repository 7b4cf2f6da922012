/** Finds the partitions in which a Produce request starts a transaction. The coordinator must verify those first. */
import type { ProduceRequest } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { producerEpoch, producerId } from "@chronik-effect/core/record/RecordBatch.ts"
import type { ProducerIdentity } from "@chronik-effect/core/transaction/Transaction.ts"
import type { Partition } from "../../replication/Partition.ts"
import { seemsTransactional } from "../access/RecordAccess.ts"

export interface StartedTransaction {
  readonly producer: ProducerIdentity
  readonly partitions: ReadonlyArray<Partition>
}

/**
 * Returns undefined if there is nothing to verify, and "mixed" if the request mixes producer ids or epochs. Such a
 * request must be rejected: the coordinator verifies only one pair, and its transaction marker would not end a
 * transaction that started with a different pair.
 */
export function startedTransaction(
  { topicData }: ProduceRequest,
  mayWrite: (name: string, topicId: string) => boolean,
  find: (name: string, topicId: string, index: number) => Partition | number
): StartedTransaction | "mixed" | undefined {
  const partitions: Array<Partition> = []
  let producer: ProducerIdentity | undefined
  for (const { name, topicId, partitionData } of topicData) {
    for (const { index, records } of partitionData) {
      if (records === null || !seemsTransactional(records) || !mayWrite(name, topicId)) continue
      const id = producerId(records, 0)
      const epoch = producerEpoch(records, 0)
      producer ??= { producerId: id, producerEpoch: epoch }
      if (producer.producerId !== id || producer.producerEpoch !== epoch) return "mixed"
      const partition = find(name, topicId, index)
      if (typeof partition !== "number" && !partition.transactions.hasStarted(id, epoch)) partitions.push(partition)
    }
  }
  return producer === undefined || partitions.length === 0 ? undefined : { producer, partitions }
}
