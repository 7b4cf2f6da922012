/**
 * Delays the responses that tell clients where the leaders are, while partitions elect successors for a lost node.
 *
 * Clients notice a crash as soon as the nodes do, and ask for metadata before the elections have ended. If they got the
 * dead leader, they would back off for a second or more before they ask again. Responses are delayed only for
 * `DELAY_MS_MAX` after the connection broke, so a partition that stays offline does not slow down later requests.
 */
import type { MetadataImage, PartitionImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { NO_NODE } from "@chronik-effect/core/metadata/ReassignmentState.ts"
import { majorityOf } from "@chronik-effect/core/metadata/Replicas.ts"
import { Effect, Latch, Layer } from "effect"
import { afterCallback } from "../io/process/EventLoopTick.ts"
import { Failovers } from "../metadata/ClientView.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"
import { PeerSwitch } from "../peer/PeerSwitch.ts"
import { Peers } from "../peer/Peers.ts"
import { ClusterHost } from "./ClusterHost.ts"

export const DELAY_MS_MAX = 1_000

/** The peers that this node has no connection to. */
export class LostNodes {
  /** Until when each of them may delay responses. */
  readonly #untilMs = new Map<number, number>()

  disconnected(nowMs: number, node: number): void {
    this.#untilMs.getOrInsert(node, nowMs + DELAY_MS_MAX)
  }

  connected(node: number): void {
    this.#untilMs.delete(node)
  }

  isJustLost(nowMs: number, node: number): boolean {
    return (this.#untilMs.get(node) ?? nowMs) > nowMs
  }

  /** Returns when to check again if a partition is about to get a new leader, and otherwise undefined. */
  failoverEndMs(nowMs: number, image: MetadataImage): number | undefined {
    for (const [node, untilMs] of this.#untilMs) {
      if (untilMs <= nowMs) continue
      for (const { partitions } of image.topics()) {
        if (partitions.some((partition) => this.#replaces(partition, node, image))) return untilMs
      }
    }
    return undefined
  }

  #replaces({ leader, replicas, adding }: PartitionImage, node: number, { brokers }: MetadataImage): boolean {
    if (leader !== node && (leader !== NO_NODE || !replicas.includes(node))) return false
    const voters = replicas.filter((id) => !adding.includes(id))
    const remaining = voters.filter((id) => !this.#untilMs.has(id) && brokers.get(id)?.fenced === false)
    return remaining.length >= majorityOf(voters.length)
  }
}

const make = Effect.gen(function* () {
  const { image, subscribe } = yield* MetadataStore
  const host = yield* ClusterHost
  const peers = yield* Peers
  const incoming = yield* PeerSwitch
  const lost = new LostNodes()
  const settled = Latch.makeUnsafe(true)
  let isUpdateDue = false
  const update = (): void => {
    isUpdateDue = false
    const endMs = lost.failoverEndMs(host.nowMs(), image())
    if (endMs === undefined) return void settled.openUnsafe()
    settled.closeUnsafe()
    alarm.set(endMs)
  }
  const alarm = host.alarm(update)
  const onChange = ({ node }: { readonly node: number }): void => {
    if (peers.isConnected(node)) lost.connected(node)
    else lost.disconnected(host.nowMs(), node)
    update()
  }
  // Opening the latch runs the requests, so let the other listeners see the entry first.
  const unsubscribe = subscribe(() => {
    if (settled.isOpen() || isUpdateDue) return
    isUpdateDue = true
    afterCallback(update)
  })
  yield* Effect.addFinalizer(() =>
    Effect.sync(() => {
      unsubscribe()
      alarm.stop()
    })
  )
  for (const topic of ["connected", "disconnected"] as const) yield* incoming.subscribe(topic, { tell: onChange })
  return {
    settled: settled.await,
    isJustLost: (node: number) => lost.isJustLost(host.nowMs(), node),
    isConnected: peers.isConnected
  }
})

export const layerFailovers: Layer.Layer<Failovers, never, MetadataStore | ClusterHost | Peers | PeerSwitch> =
  Layer.effect(Failovers, make)
