/** A partition gets a new leader while the former one owes a response. All time is virtual. */
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import * as Batch from "@chronik-effect/core/record/RecordBatch.ts"
import { Deferred, Effect } from "effect"
import { expect, it } from "vitest"
import { SILENT_MS } from "../../src/connection/Silence.ts"
import { BatchingProducer } from "../../src/produce/BatchingProducer.ts"
import { BROKERS, ledBy, on, play } from "../MemoryCluster.ts"

it("sends no batch to a new leader before the former one has responded to the earlier batch", () => {
  const arrivals: Array<string> = []
  const moved = Deferred.makeUnsafe<void>()
  let leader = 3
  const handlers = [
    on(MetadataApi, () => ({ brokers: BROKERS, controllerId: 1, topics: [{ name: "t", partitions: ledBy(leader) }] })),
    on(InitProducerIdApi, () => ({ producerId: 1 })),
    on(ProduceApi, ({ topicData }, node) => {
      const sequence = Batch.baseSequence(topicData[0]!.partitionData[0]!.records!, 0)
      arrivals.push(`${sequence} at node ${node}`)
      if (sequence === 1) {
        leader = 2
        Deferred.doneUnsafe(moved, Effect.void)
      }
      const errorCode = node === leader ? ErrorCode.NONE : ErrorCode.NOT_LEADER_OR_FOLLOWER
      return { responses: [{ partitionResponses: [{ errorCode }] }] }
    })
  ]
  play(
    handlers,
    Effect.fnUntraced(function* (client) {
      const send = new BatchingProducer(client, yield* Effect.scope).send("t", { value: null })
      // After an acknowledgement, a partition may have several batches in flight.
      yield* send
      const afterMove = Deferred.await(moved).pipe(Effect.andThen(client.metadata(["t"])), Effect.andThen(send))
      yield* Effect.all([send, afterMove], { concurrency: 2 })
    }),
    { delayMsOf: (node) => (node === 3 && leader === 2 ? SILENT_MS / 2 : 0) }
  )
  expect(arrivals).toEqual(["0 at node 3", "1 at node 3", "1 at node 2", "2 at node 2"])
})
