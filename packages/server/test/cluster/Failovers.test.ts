import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { emptyImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import { describe, expect, it } from "vitest"
import { DELAY_MS_MAX, LostNodes } from "../../src/cluster/Failovers.ts"

const imageOf = (leader: number, replicas: ReadonlyArray<number>) => {
  const commands: ReadonlyArray<Command> = [
    ...[1, 2, 3].map(
      (nodeId): Command => ({
        _tag: "RegisterNode",
        nodeId,
        incarnation: 1,
        directoryId: `d${nodeId}`,
        endpoints: [],
        rack: null
      })
    ),
    {
      _tag: "CreateTopic",
      name: "t",
      topicId: "T",
      internal: false,
      configs: [],
      partitions: [{ replicas, isr: replicas, leader }]
    }
  ]
  return commands.reduce((image, command, i) => replay(image, command, i + 1).image, emptyImage("c"))
}

describe("responses after a lost connection", () => {
  it.each([
    { when: "the leader is lost", leader: 1, replicas: [1, 2, 3], lost: [1], waits: true },
    { when: "a follower is lost", leader: 2, replicas: [1, 2, 3], lost: [1], waits: false },
    { when: "the only replica is lost", leader: 1, replicas: [1], lost: [1], waits: false },
    { when: "the majority is lost", leader: 1, replicas: [1, 2, 3], lost: [1, 2], waits: false }
  ])("wait if $when: $waits", ({ leader, replicas, lost, waits }) => {
    const nodes = new LostNodes()
    for (const node of lost) nodes.disconnected(0, node)
    expect(nodes.failoverEndMs(1, imageOf(leader, replicas))).toBe(waits ? DELAY_MS_MAX : undefined)
  })

  it("wait for a limited time per outage, and not after a reconnect", () => {
    const image = imageOf(1, [1, 2, 3])
    const nodes = new LostNodes()
    nodes.disconnected(0, 1)
    nodes.disconnected(500, 1)
    expect(nodes.failoverEndMs(DELAY_MS_MAX, image)).toBeUndefined()
    expect([DELAY_MS_MAX - 1, DELAY_MS_MAX].map((nowMs) => nodes.isJustLost(nowMs, 1))).toEqual([true, false])
    expect(nodes.isJustLost(0, 2)).toBe(false)
    nodes.connected(1)
    nodes.disconnected(5_000, 1)
    expect(nodes.failoverEndMs(5_000, image)).toBe(5_000 + DELAY_MS_MAX)
    nodes.connected(1)
    expect(nodes.failoverEndMs(5_000, image)).toBeUndefined()
  })
})
