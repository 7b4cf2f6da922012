import { getHeapStatistics } from "node:v8"
import * as fc from "fast-check"
import { describe, expect, it } from "vitest"
import type { CreateTopic } from "../../src/metadata/Command.ts"
import { decodeCommand, encodeCommand } from "../../src/metadata/CommandCodec.ts"
import { emptyImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { MetadataFormatError, pack } from "../../src/metadata/Row.ts"
import { decodeSnapshot, encodeSnapshot } from "../../src/metadata/Snapshot.ts"
import { command, commands, replayAll, topicIdOf } from "./Arbitrary.ts"

const ACL = {
  resourceType: 2,
  patternType: 4,
  resourceName: "t",
  principal: "User:a",
  host: "*",
  operation: 3,
  permission: 3
}
const SCRAM = {
  salt: Uint8Array.of(1),
  storedKey: Uint8Array.of(2, 3),
  serverKey: Uint8Array.of(4),
  iterations: 4096
}
const TOKEN = {
  tokenId: "t",
  owner: "User:a",
  requester: "User:b",
  renewers: ["User:c"],
  issuedMs: 1,
  maxMs: 3,
  expiresMs: 2
}

describe("snapshots", () => {
  it("decode to the image that was encoded: same bytes, same view", async () => {
    await fc.assert(
      fc.property(commands, (list) => {
        const image = replayAll(list)
        const bytes = encodeSnapshot(image)
        const again = decodeSnapshot(bytes)
        expect(encodeSnapshot(again)).toEqual(bytes)
        expect([...again.topics()].sort((a, b) => (a.name < b.name ? -1 : 1))).toEqual(
          [...image.topics()].sort((a, b) => (a.name < b.name ? -1 : 1))
        )
        expect(again.brokers).toEqual(image.brokers)
        expect(new Map(again.groupConfigs)).toEqual(new Map(image.groupConfigs))
        expect(new Map(again.clientMetrics)).toEqual(new Map(image.clientMetrics))
        expect(new Map(again.clientQuotas)).toEqual(new Map(image.clientQuotas))
        expect(again.nextLogId).toBe(image.nextLogId)
        for (const topic of image.topics()) expect(again.topicById(topic.topicId)).toEqual(topic)
      })
    )
  })

  it("replace the log before them: replaying from any snapshot ends in the same bytes", async () => {
    await fc.assert(
      fc.property(commands, commands, (before, after) => {
        const whole = replayAll(after, replayAll(before))
        const fromSnapshot = replayAll(after, decodeSnapshot(encodeSnapshot(replayAll(before))))
        expect(encodeSnapshot(fromSnapshot)).toEqual(encodeSnapshot(whole))
      })
    )
  })

  it("replay of the encoded log gives the state of the applied one", async () => {
    await fc.assert(
      fc.property(commands, (list) => {
        const logged = list.map((one) => decodeCommand(encodeCommand(one)))
        expect(encodeSnapshot(replayAll(logged))).toEqual(encodeSnapshot(replayAll(list)))
      })
    )
  })

  it("of version 1 have no directories, so replicas use their nodes' registered ones", () => {
    const partition = [1, [1, 2], [1], 1, 3, 0, [], [], 7]
    const broker = [1, 4, "d", [], null, false, 5]
    const image = decodeSnapshot(
      pack([1, "c", 9, 2, 0, [broker], [], [], [["t", topicIdOf(0), false, [], [partition]]], []])
    )
    expect(image.topic("t")!.partitions[0]).toMatchObject({ directories: ["d", ""], unclean: false, target: [] })
    expect(image.topic("t")!.partitions[0]).toMatchObject({ leaderEpoch: 3, electedAt: 7 })
  })

  it("of version 2 hold no configs of groups, no subscriptions and no quotas", () => {
    const image = decodeSnapshot(pack([2, "c", 9, 2, 0, [], [["", [["log.retention.ms", "5"]]]], [], [], []]))
    expect(image.brokerConfigs.get("")).toEqual(new Map([["log.retention.ms", "5"]]))
    expect([[...image.groupConfigs], [...image.clientMetrics], [...image.clientQuotas]]).toEqual([[], [], []])
  })

  it("store when a learner was added at the end of its row", () => {
    const snapshotOf = (...addedAt: ReadonlyArray<unknown>) => {
      const partition = [1, [1, 2], [1], 1, 3, 1, [2], [], 7, ["d", "e"], false, [1, 2], ...addedAt]
      return pack([3, "c", 9, 2, 0, [], [], [], [["t", topicIdOf(0), false, [], [partition]]], [], [], [], []])
    }
    const placed = (bytes: Uint8Array) => decodeSnapshot(bytes).topic("t")!.partitions[0]
    expect(placed(snapshotOf())).toMatchObject({ adding: [2], addedAt: [0] })
    expect(placed(snapshotOf([8]))).toMatchObject({ adding: [2], addedAt: [8] })
    expect(placed(encodeSnapshot(decodeSnapshot(snapshotOf([8]))))).toEqual(placed(snapshotOf([8])))
  })

  // The format on disk. A change here breaks every data directory: add a version instead.
  it("of versions 3 and 7 are pinned", () => {
    const image = replayAll([
      {
        _tag: "AlterConfigs",
        resourceType: 32,
        resource: "g",
        changes: [{ name: "a", op: 0, value: "b" }]
      },
      { _tag: "AlterConfigs", resourceType: 16, resource: "m", changes: [{ name: "c", op: 0, value: "d" }] },
      {
        _tag: "AlterClientQuotas",
        entity: [
          ["client-id", null],
          ["user", "u"]
        ],
        changes: [{ key: "k", value: 0.5 }]
      }
    ])
    const stored =
      "9d03a7636c757374657203010090909090909192a1679192a161a1629192a16d9192a163a16491929292a9636c69656e742d6964c092a475736572a1759192a16bcb3fe0000000000000"
    expect(encodeSnapshot(decodeSnapshot(Uint8Array.fromHex(stored)))).toEqual(encodeSnapshot(image))
    expect(encodeSnapshot(image).toHex()).toBe(
      "dc0012070ea7636c757374657203010090909090909192a1679192a161a1629192a16d9192a163a16491929292a9636c69656e742d6964c092a475736572a1759192a16bcb3fe000000000000090909090"
    )
  })

  it("of versions 4 and 7 are pinned", () => {
    const image = replayAll([
      { _tag: "CreateAcls", acls: [ACL] },
      { _tag: "AlterScramCredentials", user: "u", changes: [{ mechanism: 1, credential: SCRAM }] },
      { _tag: "PutDelegationToken", token: TOKEN }
    ])
    const stored =
      "dc001004a7636c7573746572030100909090909090909091970204a174a6557365723a61a12a03039192a17591920194c40101c4020203c40104cd10009197a174a6557365723a61a6557365723a6291a6557365723a63010302"
    expect(encodeSnapshot(decodeSnapshot(Uint8Array.fromHex(stored)))).toEqual(encodeSnapshot(image))
    expect(encodeSnapshot(image).toHex()).toBe(
      "dc0012070ea7636c7573746572030100909090909090909091970204a174a6557365723a61a12a03039192a17591920194c40101c4020203c40104cd10009197a174a6557365723a61a6557365723a6291a6557365723a6301030290"
    )
  })

  it("are rejected when damaged or of another version", () => {
    const bytes = encodeSnapshot(emptyImage("c"))
    expect(() => decodeSnapshot(bytes.slice(0, 5))).toThrow(MetadataFormatError)
    expect(() => decodeSnapshot(pack([8, "c"]))).toThrow(/version 8/)
    expect(() => decodeSnapshot(pack([0, "c"]))).toThrow(/version 0/)
    expect(() => decodeSnapshot(pack(["x"]))).toThrow(MetadataFormatError)
  })
})

describe("the image of many topics", () => {
  const creation = (n: number): CreateTopic => ({
    _tag: "CreateTopic",
    name: `topic-${n}`,
    topicId: `${String(n).padStart(20, "0")}AA`,
    internal: false,
    partitions: [{ replicas: [1], isr: [1], leader: 1 }],
    configs: []
  })
  const allocatedBytes = (images: number, count: number): number => {
    const list = Array.from({ length: count }, (_, n) => creation(n))
    const before = getHeapStatistics().total_allocated_bytes
    for (let i = 0; i < images; i++) expect(replayAll(list).topicCount).toBe(count)
    return getHeapStatistics().total_allocated_bytes - before
  }

  it("grows linearly to 10,000", () => {
    // The same number of topics in ten images and in one. If each creation copied the image, the ratio would be ten.
    const [many, one] = [allocatedBytes(10, 1_000), allocatedBytes(1, 10_000)]
    expect(one / many).toBeLessThan(3)
  })

  it("never reuses a log id, even after deletions and a snapshot", () => {
    let image = replayAll([creation(1), creation(2), { _tag: "DeleteTopic", topicId: creation(2).topicId }])
    image = replay(decodeSnapshot(encodeSnapshot(image)), creation(3), image.offset).image
    expect([1, 3].map((n) => image.topic(`topic-${n}`)!.partitions[0]!.logId)).toEqual([1, 3])
  })
})

describe("command bytes", () => {
  it("decode to the command that was encoded", async () => {
    await fc.assert(
      fc.property(command, (one) => {
        const { commandId, ...rest } = decodeCommand(encodeCommand(one))
        expect({ ...rest, commandId: commandId ?? null }).toEqual(one)
      })
    )
  })

  it("are never misread when damaged", async () => {
    await fc.assert(
      fc.property(command, fc.nat(), fc.integer({ min: 1, max: 255 }), (one, at, flip) => {
        const bytes = encodeCommand(one)
        bytes[at % bytes.length]! ^= flip
        try {
          decodeCommand(bytes)
        } catch (error) {
          expect(error).toBeInstanceOf(MetadataFormatError)
        }
      })
    )
  })

  it("of a newer version or an unknown tag are rejected with a message", () => {
    expect(() => decodeCommand(pack([4, 2, null]))).toThrow(/version 2 of metadata command 4.*Run a newer version/)
    expect(() => decodeCommand(pack([99, 1, null]))).toThrow(/contains command 99/)
    expect(() => decodeCommand(pack([7, 1, null, []]))).toThrow(/version 1 of metadata command 7.*no longer supported/)
  })

  // The format on disk. A change here breaks every data directory: add a version instead.
  it.each([
    [
      {
        _tag: "RegisterNode",
        nodeId: 1,
        incarnation: 2,
        directoryId: "d",
        endpoints: [{ listener: "P", host: "h", port: 9092, securityProtocol: "P" }],
        rack: null
      },
      "990102c00102a1649194a150a168cd2384a150c09ac0c0c2c2c0c0c09090c0"
    ],
    [{ _tag: "FenceNode", nodeId: 1, incarnation: 2, fenced: true }, "960201c00102c3"],
    [{ _tag: "UnregisterNode", nodeId: 300 }, "940301c0cd012c"],
    [
      {
        _tag: "CreateTopic",
        commandId: "x",
        name: "t",
        topicId: topicIdOf(0),
        internal: false,
        partitions: [{ replicas: [1, 2], isr: [1], leader: 1 }],
        configs: [["a", "b"]]
      },
      "980401a178a174b6746f7069634141414141414141414141414141414141c291939201029101019192a161a162"
    ],
    [{ _tag: "DeleteTopic", topicId: topicIdOf(1) }, "940501c0b6746f7069634141414141414141414141414141414241"],
    [
      {
        _tag: "CreatePartitions",
        topicId: topicIdOf(1),
        from: 3,
        partitions: [{ replicas: [7], isr: [7], leader: 7 }]
      },
      "960601c0b6746f70696341414141414141414141414141414142410391939107910707"
    ],
    [
      {
        _tag: "PartitionOps",
        ops: [
          {
            topicId: topicIdOf(1),
            partition: 1,
            expectedEpoch: 2,
            expectedConfigVersion: 3,
            election: { leader: 4, leaderEpoch: 5, unclean: false, directoryId: "d" },
            isr: [4],
            replicas: null,
            adding: [9],
            removing: null,
            target: [4, 9],
            countedDirectory: "e"
          }
        ]
      },
      "940702c0919bb6746f7069634141414141414141414141414141414241010203940405c2a1649104c09109c0920409a165"
    ],
    [
      { _tag: "AlterConfigs", resourceType: 2, resource: topicIdOf(2), changes: [{ name: "a", op: 1, value: null }] },
      "960801c002b6746f70696341414141414141414141414141414143419193a16101c0"
    ],
    [
      { _tag: "AlterConfigs", resourceType: 32, resource: "g", changes: [{ name: "a", op: 0, value: "1" }] },
      "960802c020a1679193a16100a131"
    ],
    [
      {
        _tag: "AlterClientQuotas",
        entity: [
          ["client-id", "c"],
          ["user", null]
        ],
        changes: [
          { key: "k", value: 1.5 },
          { key: "l", value: null }
        ]
      },
      "950b01c09292a9636c69656e742d6964a16392a475736572c09292a16bcb3ff800000000000092a16cc0"
    ],
    [{ _tag: "AllocateProducerIds", nodeId: 1, count: 1000 }, "950901c001cd03e8"],
    [{ _tag: "SetFeature", name: "f", level: 1 }, "950a01c0a16601"],
    [{ _tag: "CompareAndSet", name: "v", expected: null, value: "x" }, "961201c0a176c0a178"],
    [
      {
        _tag: "AdvanceTiers",
        tiers: [{ topicId: "t", partition: 1, leaderEpoch: 2, startOffset: 3, end: null }],
        archiver: null
      },
      "951301c09195a174010203c0c0"
    ],
    [
      {
        _tag: "AdvanceTiers",
        tiers: [
          { topicId: "t", partition: 1, leaderEpoch: 2, startOffset: 3, end: { endOffset: 4, timeline: "l", epoch: 5 } }
        ],
        archiver: { name: "v", value: "x" }
      },
      "951301c09195a1740102039304a16c0592a176a178"
    ],
    [
      { _tag: "ResetPartition", topicId: "t", partition: 1, expectedConfigVersion: 2, node: 3, directoryId: "d" },
      "981101c0a174010203a164"
    ],
    [{ _tag: "CreateAcls", acls: [ACL] }, "940c01c091970204a174a6557365723a61a12a0303"],
    [{ _tag: "DeleteAcls", acls: [ACL] }, "940d01c091970204a174a6557365723a61a12a0303"],
    [
      {
        _tag: "AlterScramCredentials",
        user: "u",
        changes: [
          { mechanism: 1, credential: SCRAM },
          { mechanism: 2, credential: null }
        ]
      },
      "950e01c0a17592920194c40101c4020203c40104cd10009202c0"
    ],
    [{ _tag: "PutDelegationToken", token: TOKEN }, "940f01c097a174a6557365723a61a6557365723a6291a6557365723a63010302"],
    [{ _tag: "RemoveDelegationTokens", tokenIds: ["t"] }, "941001c091a174"]
  ] as const)("of %o are pinned", (one, golden) => {
    expect(Buffer.from(encodeCommand(one)).toString("hex")).toBe(golden)
  })
})
