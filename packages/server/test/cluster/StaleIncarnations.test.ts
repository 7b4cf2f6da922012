import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { encodeCommand } from "@chronik-effect/core/metadata/CommandCodec.ts"
import { incarnationOf } from "@chronik-effect/core/metadata/Incarnation.ts"
import { emptyImage, type MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import { makeStaleIncarnationCheck } from "@chronik-effect/server/cluster/StaleIncarnations.ts"
import { describe, expect, it } from "vitest"

const random = new Prng(1)
const [SECOND, THIRD, COPY_OF_SECOND] = [2, 3, 2].map((starts) => incarnationOf(starts, random)) as [
  number,
  number,
  number
]

const registration = (incarnation: number, directoryId = "disk") =>
  ({ _tag: "RegisterNode", nodeId: 3, incarnation, directoryId, endpoints: [], rack: null }) as const
const lifeOf = (incarnation: number | undefined, directoryId = "disk") => ({
  node: 3,
  directoryId,
  incarnation,
  clusterId: "cluster",
  holdsMetadata: true
})
const oldLives = (image: MetadataImage, found: ReadonlyArray<Uint8Array> = []) =>
  makeStaleIncarnationCheck({ takeRecoveredCommands: () => found }, () => image)

describe("a node with a known later incarnation", () => {
  it("is stale, even if a copy of its disk reaches the same start count", () => {
    const isOld = oldLives(replay(emptyImage("cluster"), registration(SECOND), 0).image)
    expect([SECOND, THIRD, COPY_OF_SECOND].map((incarnation) => isOld(lifeOf(incarnation)))).toEqual([
      false,
      false,
      true
    ])
  })

  it("is stale according to the log, even before there is a leader", () => {
    const topic = encodeCommand({ _tag: "DeleteTopic", topicId: "gone" })
    const isOld = oldLives(emptyImage("cluster"), [topic, encodeCommand(registration(THIRD))])
    expect([SECOND, THIRD].map((incarnation) => isOld(lifeOf(incarnation)))).toEqual([true, false])
  })

  it("is not made stale by a rejected registration", () => {
    const [real, copy] = [SECOND, COPY_OF_SECOND].map((one) => encodeCommand(registration(one)))
    const byLog = oldLives(emptyImage("cluster"), [real!, copy!])
    const bySnapshot = oldLives(replay(emptyImage("cluster"), registration(SECOND), 0).image, [copy!])
    for (const isOld of [byLog, bySnapshot]) {
      expect([isOld(lifeOf(SECOND)), isOld(lifeOf(COPY_OF_SECOND))]).toEqual([false, true])
    }
  })

  it("stays stale if its own registration is the last in the log", () => {
    const found = [THIRD, SECOND].map((one) => encodeCommand(registration(one)))
    expect(oldLives(emptyImage("cluster"), found)(lifeOf(SECOND))).toBe(true)
  })

  it("is a different node with a different disk, and is trusted if it reports no incarnation", () => {
    const isOld = oldLives(replay(emptyImage("cluster"), registration(THIRD), 0).image)
    expect([isOld(lifeOf(SECOND, "new disk")), isOld(lifeOf(undefined))]).toEqual([false, false])
  })
})
