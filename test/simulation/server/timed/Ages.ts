/** Producers that write one batch each, and a check that every replica knows how long ago that was. */

import { brokerError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { EXPIRED } from "@chronik-effect/core/log/ProducerState.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Partitions } from "@chronik-effect/server/replication/Partitions.ts"
import { Context, Effect } from "effect"
import { atLeader } from "../../../support/OnePartition.ts"
import { Violation } from "../../check/Checker.ts"
import { exponential } from "../../kernel/Draw.ts"
import type { OperatedCluster } from "../operators/OperatedCluster.ts"

export const TOPIC = "timed"
export const EXPIRATION_MS = 40_000
/** Enough for a follower to ask its leader, and for retention to save the answer. */
const SAVED_MS = 1_200
/** An age that a follower adopts lacks the time that the response took. */
const TOLERANCE_MS = 750
const ROUNDING_MS = 20

interface Producer {
  readonly partition: number
  readonly sentMs: number
  /** A time by which all replicas had the batch. */
  storedMs?: number
}

export class Ages {
  readonly #site: OperatedCluster
  readonly #random: Prng
  /** By producer id. */
  readonly #producers: Array<Producer> = []

  constructor(site: OperatedCluster) {
    this.#site = site
    this.#random = site.kernel.stream("ages")
  }

  /** Sends a few batches, spread over about one session timeout. */
  readonly write = Effect.fnUntraced(function* (this: Ages, kafka: KafkaClient) {
    const { kernel, cluster } = this.#site
    const random = this.#random
    for (let i = 0; i < 8; i++) {
      const partition = random.below(cluster.nodes.length)
      const producerId = this.#producers.push({ partition, sentMs: kernel.nowMs() }) - 1
      const record = { timestamp: 1, value: new Uint8Array(random.below(2_000)) }
      const records = buildBatch([record], { producerId, producerEpoch: 0, baseSequence: 0 })
      const topicData = [{ name: TOPIC, partitionData: [{ index: partition, records }] }]
      const send = atLeader(kafka, TOPIC, partition, (connection) =>
        Effect.flatMap(connection.requestIn(ProduceApi, 9, { acks: -1, timeoutMs: 5_000, topicData }), (response) => {
          const { errorCode } = response.responses[0]!.partitionResponses[0]!
          return errorCode === ErrorCode.NONE ? Effect.void : brokerError(errorCode, "Writing a batch")
        })
      )
      // A host that has lost power never responds.
      yield* Effect.retry(send, { times: 2 })
      yield* Effect.sleep(exponential(random, kernel.options.nodeSessionMs / 8))
    }
  })

  /** Checks a cluster that has converged. */
  check(): void {
    const { kernel, cluster } = this.#site
    for (const producer of this.#producers) producer.storedMs ??= kernel.nowMs()
    this.#site.pass(SAVED_MS)
    for (const [id, { partition, sentMs, storedMs }] of this.#producers.entries()) {
      const [leastMs, mostMs] = [Math.floor(kernel.nowMs() - storedMs!), Math.ceil(kernel.nowMs() - sentMs)]
      for (const { node, services, process } of cluster.nodes) {
        const store = Context.get(services!, Partitions).find(TOPIC, partition)?.store
        if (store === undefined) continue
        const found = store.producers.ageOf(id, process!.wallMs())
        const ageMs = found === EXPIRED ? EXPIRATION_MS : Math.min(found, EXPIRATION_MS)
        const text = `producer ${id} of ${TOPIC}/${partition} is ${ageMs} ms old on node ${node}, not ${leastMs} to ${mostMs}`
        if (ageMs < Math.min(leastMs, EXPIRATION_MS) - TOLERANCE_MS) throw new Violation("age-reset", text)
        if (ageMs > mostMs + ROUNDING_MS) throw new Violation("age-too-high", text)
      }
    }
  }
}
