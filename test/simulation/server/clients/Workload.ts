/**
 * The clients of a simulated cluster, each in its own process and speaking the Kafka protocol. They start once the
 * topics exist, and are stopped abruptly.
 */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { Acks } from "@chronik-effect/client/produce/Produce.ts"
import { Effect, type Scope } from "effect"
import { tableWriter } from "../archive/ArchiveClients.ts"
import type { Client } from "../ServerCluster.ts"
import { TIERED, tierClients, tierConfigs } from "../tier/TierClients.ts"
import { auditor, BANK_PARTITIONS, teller } from "./Bank.ts"
import { BANK, type ClientWorld } from "./ClientWorld.ts"
import { members } from "./Members.ts"
import { operatorsOf } from "./Operators.ts"
import { idempotent, plain } from "./Producers.ts"
import { follower } from "./Readers.ts"
import { shareWorker } from "./ShareWorkers.ts"
import { DEAD_LETTER_CONFIGS, DEAD_LETTERS } from "./ShareWorld.ts"

const PAUSE_MS = 20

/** Retries until each topic exists. A failed attempt may still have created it. */
const makeTopics = (world: ClientWorld) =>
  Effect.gen(function* () {
    const { topics, partitions, replicationFactor, minInSync, tellers, shareWorkers } = world.options
    while (world.isGrowingOld) yield* Effect.sleep(PAUSE_MS)
    const kafka = yield* world.kafka()
    const configs = new Map([["min.insync.replicas", String(minInSync)]])
    const wanted = Array.from({ length: topics }, (_, i) => ({ name: `topic-${i}`, partitions, configs }))
    if (tellers > 0) wanted.push({ name: BANK, partitions: BANK_PARTITIONS, configs })
    if (world.options.tiers) {
      wanted.push({ name: TIERED, partitions: 1, configs })
      for (const one of wanted) one.configs = new Map([...configs, ...tierConfigs(world.options, one.name)])
    }
    if (shareWorkers > 0) {
      wanted.push({ name: DEAD_LETTERS, partitions: 1, configs: new Map([...configs, ...DEAD_LETTER_CONFIGS]) })
      while (yield* Effect.isFailure(world.shares.configure(kafka, tellers > 0))) yield* Effect.sleep(PAUSE_MS)
    }
    for (const { name, partitions, configs } of wanted) {
      for (;;) {
        yield* Effect.ignore(createTopic(kafka, { name, partitions, replicationFactor, configs }))
        const found = yield* Effect.result(kafka.topic(name, true))
        if (found._tag === "Success") break
        yield* Effect.sleep(PAUSE_MS)
      }
    }
  })

export interface RunningWorkload {
  /** Kills the clients' processes. */
  readonly stop: () => void
  readonly topicsMade: () => boolean
}

/** Starts the clients. An error that a checker throws in a client's fiber is passed to `broken`. */
export const startWorkload = (world: ClientWorld, broken: (cause: unknown) => void): RunningWorkload => {
  const { cluster, options } = world
  const clients: Array<Client> = []
  let made = false
  const begin = <A, E>(work: Effect.Effect<A, E, Scope.Scope>, ended: () => void = () => {}): void => {
    const client = cluster.makeClient()
    clients.push(client)
    client.run(work, (exit) => {
      if (exit._tag === "Failure") broken(exit.cause)
      else ended()
    })
  }
  begin(makeTopics(world), () => {
    made = true
    const random = cluster.kernel.stream("workload")
    for (let i = 0; i < options.producers; i++) {
      const own = random.fork()
      const acks: Acks = own.chance(options.acksOneWeight / (options.acksOneWeight + options.acksAllWeight)) ? 1 : -1
      begin(own.chance(options.idempotentShare) ? idempotent(world, own) : plain(world, own, acks))
    }
    for (let i = 0; i < options.consumers; i++) begin(follower(world, random.fork()))
    for (let i = 0; i < options.groupMembers; i++) begin(members(world, random.fork(), `member-${i}`))
    for (let i = 0; i < options.tellers; i++) begin(teller(world, random.fork()))
    if (options.tellers > 0) begin(auditor(world, random.fork()))
    for (const operator of operatorsOf(world)) begin(operator(world, random.fork()))
    for (let i = 0; i < options.shareWorkers; i++) begin(shareWorker(world, random.fork(), `worker-${i}`))
    if (options.archives) begin(tableWriter(world, random.fork()))
    if (world.tiers) for (const client of tierClients(options, world.tiers)) begin(client(world, random.fork()))
  })
  return {
    stop: () => {
      for (const { process } of clients) {
        cluster.network.died(process, true)
        process.die()
      }
    },
    topicsMade: () => made
  }
}
