/** Reads at replicas that have only the local part of a tiered log. */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toBroker } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { OffsetForLeaderEpochApi } from "@chronik-effect/core/protocol/messages/23_OffsetForLeaderEpoch.ts"
import { expect, it } from "vitest"
import { type FetchOptions, fetchRequest } from "../../../support/raw/Requests.ts"
import { playScene, type Scene } from "../scenes/Scene.ts"
import { TIERED } from "./TierClients.ts"
import { BATCH_BYTES, type TierScene, tierScene } from "./TierScene.ts"

const fetchAt = (scene: Scene, { log }: TierScene, node: number, options: FetchOptions, rackId = "") => {
  const request = { ...fetchRequest([{ name: TIERED, topicId: log.written.topicId }], options), rackId }
  const { responses } = scene.ask("a fetch", (kafka) =>
    kafka.at(toBroker(node), (one) => one.request(FetchApi, request))
  )
  return responses[0]!.partitions[0]!
}

it("a new replica hides an aborted transaction that spans its local start, and accepts an epoch that it never had", () => {
  const play = tierScene("", 3, (scene, tier) => {
    tier.create([1], { "local.retention.bytes": BATCH_BYTES })
    tier.writeExtents(2)
    tier.moveTo(2)
    const writer = tier.archive.writer(2)
    for (let i = 0; i < 2; i++) {
      scene.ask("a record", (kafka) => writer.send(kafka, TIERED, tier.record()))
      tier.archive.sync()
    }
    scene.ask("the marker", (kafka) => writer.end(kafka, false))
    tier.untilLocalStart(3)
    tier.moveTo(3)
    tier.readFrom(0)
    expect(scene.partition(3, TIERED)).toMatchObject({ localStartOffset: 3 })
    expect(scene.partition(3, TIERED)!.store.epochs.firstEpoch).toBeGreaterThan(0)
    expect(fetchAt(scene, tier, 3, { offset: 3, isolationLevel: 1 }).abortedTransactions).toHaveLength(1)
    for (const offset of [1, 2])
      expect(fetchAt(scene, tier, 3, { offset, lastFetchedEpoch: 0 }).records!.length).toBeGreaterThan(0)
    const request = { topics: [{ topic: TIERED, partitions: [{ partition: 0, leaderEpoch: 0 }] }] }
    const { topics } = scene.ask("the end of an epoch", (kafka) =>
      kafka.at(toBroker(3), (one) => one.request(OffsetForLeaderEpochApi, request))
    )
    expect(topics[0]!.partitions[0]!.endOffset).toBeGreaterThanOrEqual(2)
  })
  playScene(play)
})

it("a follower sends a consumer of offloaded records to the leader", () => {
  const play = tierScene("", 3, (scene, tier) => {
    tier.create([1, 2, 3])
    tier.write()
    tier.untilLocalStart(1, 2)
    expect(fetchAt(scene, tier, 2, {}).errorCode).toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    expect(fetchAt(scene, tier, 2, {}, "east")).toMatchObject({ errorCode: ErrorCode.NONE, preferredReadReplica: 1 })
  })
  const selector = { "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector" }
  playScene({ ...play, broker: { ...play.broker, ...selector } })
})
