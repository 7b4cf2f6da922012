/** A node sends a peer only what the peer's revision knows. An older release closes the connection at anything else. */

import { makeProducer } from "@chronik-effect/client/produce/Produce.ts"
import { CreateTopicsApi } from "@chronik-effect/core/protocol/messages/19_CreateTopics.ts"
import { HandshakeInitiator } from "@chronik-effect/server/peer/PeerAuthentication.ts"
import { Peers } from "@chronik-effect/server/peer/Peers.ts"
import { Context, Effect, Option } from "effect"
import { expect, it, vi } from "vitest"
import { inCluster } from "./PlantedDefects.ts"

/** The replica and control messages that a release of revision 0 can decode. This list never grows. */
const REVISION_0 = new Set(
  `Frame Acknowledgement Mismatch Refusal NotYet ForwardWrite ForwardAnswer Heartbeat HeartbeatAnswer Promise Promised
  HandOver AskServing Serving Knock Acquainted Order OrderAnswer TransactionQuestion TransactionCodes ShareCall
  ShareReply`.split(/\s+/)
)
const [CURRENT, OLD] = [2, 3]
const RECORDS = 10

it("replicates to a peer of revision 0 with that revision's messages, beside a current peer", () => {
  const { receive } = HandshakeInitiator.prototype
  using handshake = vi.spyOn(HandshakeInitiator.prototype, "receive")
  handshake.mockImplementation(function (this: HandshakeInitiator, bytes) {
    const step = receive.call(this, bytes)
    return step._tag === "Done" && step.peer.node === OLD ? { ...step, peer: { ...step.peer, revision: 0 } } : step
  })
  inCluster((scene) => {
    const peers = Option.getOrThrow(Context.getOption(scene.cluster.node(1).services!, Peers))
    using send = vi.spyOn(peers, "send")
    const sentTo = (node: number): Set<string> =>
      new Set(send.mock.calls.flatMap(([to, lane, { _tag }]) => (to === node && lane !== "raft" ? [_tag] : [])))
    // The leader reports a new topic to the node that created it.
    for (const creator of [CURRENT, OLD]) {
      const name = `created-by-${creator}`
      const topics = [
        { name, numPartitions: -1, replicationFactor: -1, assignments: [{ brokerIds: [1, CURRENT, OLD] }] }
      ]
      scene.ask("the records", (kafka) =>
        Effect.gen(function* () {
          yield* (yield* scene.connection(creator)).request(CreateTopicsApi, { topics, timeoutMs: 5_000 })
          const producer = yield* makeProducer(kafka, { idempotent: true })
          for (let i = 0; i < RECORDS; i++) yield* producer.send(name, 0, [{ value: Uint8Array.of(i) }])
        })
      )
      scene.until("the old peer has all records", () => scene.partition(1, name)!.matchOffsetOf(OLD) === RECORDS)
    }
    expect([...sentTo(OLD)].filter((tag) => !REVISION_0.has(tag))).toEqual([])
    expect([...sentTo(CURRENT)]).toEqual(expect.arrayContaining(["Proposal", "TopicStarted"]))
  })()
})
