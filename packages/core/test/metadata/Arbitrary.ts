/** Random commands over few names, nodes and topic ids, so that the commands interact. */
import * as fc from "fast-check"
import type { QuotaEntity } from "../../src/metadata/ClientQuotas.ts"
import type { Command } from "../../src/metadata/Command.ts"
import { emptyImage, type MetadataImage } from "../../src/metadata/MetadataImage.ts"
import { replay } from "../../src/metadata/Replay.ts"
import { DIRECTORY_KINDS, DISK_PROBLEMS } from "../../src/model/Registration.ts"

export const topicIdOf = (n: number): string => `${"topic".padEnd(20, "A")}${String.fromCharCode(65 + (n % 26))}A`

const node = fc.integer({ min: 1, max: 4 })
const nodes = fc.uniqueArray(node, { minLength: 1, maxLength: 3 })
const topicId = fc.integer({ min: 0, max: 5 }).map(topicIdOf)
const name = fc.constantFrom("a", "b", "a.b", "a_b", "orders")
const partitions = fc.array(
  nodes.map((replicas) => ({ replicas, isr: replicas, leader: replicas[0]! })),
  { minLength: 1, maxLength: 3 }
)
const commandId = fc.option(fc.constantFrom("n1-1-0", "n1-1-1", "n2-7-3"), { nil: null })
const changes = fc.array(
  fc.record({
    name: fc.constantFrom("retention.ms", "cleanup.policy"),
    op: fc.constantFrom(0, 1, 2, 3) as fc.Arbitrary<0 | 1 | 2 | 3>,
    value: fc.constantFrom("1", "compact", "delete,compact")
  }),
  { maxLength: 3 }
)

const op = fc.record({
  topicId,
  partition: fc.integer({ min: 0, max: 2 }),
  expectedEpoch: fc.integer({ min: 0, max: 2 }),
  expectedConfigVersion: fc.constantFrom(0, 0, 1),
  election: fc.option(
    fc.record({
      leader: fc.oneof(node, fc.constant(-1)),
      leaderEpoch: fc.integer({ min: 0, max: 4 }),
      unclean: fc.boolean(),
      directoryId: fc.constantFrom("dirA", "dirA", "dirB", "")
    }),
    { nil: null }
  ),
  isr: fc.option(nodes, { nil: null }),
  replicas: fc.option(nodes, { nil: null }),
  adding: fc.option(nodes, { nil: null }),
  removing: fc.option(nodes, { nil: null }),
  target: fc.option(nodes, { nil: null }),
  countedDirectory: fc.constantFrom(null, "dirA", "dirB")
})

const quotaName = fc.constantFrom(null, "a", "b")
const quotaEntity: fc.Arbitrary<QuotaEntity> = fc.oneof(
  quotaName.map((name): QuotaEntity => [["user", name]]),
  quotaName.map((name): QuotaEntity => [["client-id", name]]),
  quotaName.map((name): QuotaEntity => [["ip", name]]),
  fc.tuple(quotaName, quotaName).map(
    ([clientId, user]): QuotaEntity => [
      ["client-id", clientId],
      ["user", user]
    ]
  )
)

/** Few names, so that patterns overlap. */
export const acl = fc.record({
  resourceType: fc.constantFrom(2, 3, 4),
  patternType: fc.constantFrom(3, 4),
  resourceName: fc.constantFrom("*", "a", "ab", "abc", "b", "any"),
  principal: fc.constantFrom("User:alice", "User:bob", "User:*", "Group:alice"),
  host: fc.constantFrom("*", "10.0.0.1", "10.0.0.2"),
  operation: fc.constantFrom(2, 3, 4, 6, 7, 8, 10, 11),
  permission: fc.constantFrom(2, 3)
})

const optional = <A>(value: fc.Arbitrary<A>): fc.Arbitrary<A | undefined> => fc.option(value, { nil: undefined })
const address = fc.record({ host: fc.constantFrom("h", "::1", ""), port: fc.nat(65_535) })

/** The fields of `NodeDetails`. */
export const details = {
  adminAddress: optional(address),
  peerAddress: optional(address),
  runsRegistry: fc.boolean(),
  hasArchive: fc.boolean(),
  commandLevel: optional(fc.nat(6)),
  newestFormat: optional(fc.nat(20)),
  directoryKind: optional(fc.constantFrom(...DIRECTORY_KINDS)),
  acceptedLoss: fc.array(fc.constantFrom("t", "a.b-c:12")),
  formerDirectories: fc.array(
    fc.record({
      directoryId: fc.constantFrom("dirC", "-_0"),
      incarnation: fc.maxSafeNat(),
      registeredAt: fc.maxSafeNat(),
      lastCopies: fc.array(fc.nat())
    })
  ),
  diskProblem: optional(fc.constantFrom(...DISK_PROBLEMS))
}

export const command: fc.Arbitrary<Command> = fc.oneof(
  fc.record({
    _tag: fc.constant("RegisterNode" as const),
    commandId,
    nodeId: node,
    incarnation: fc.integer({ min: 1, max: 3 }),
    directoryId: fc.constantFrom("dirA", "dirB"),
    endpoints: fc.constant([{ listener: "PLAINTEXT", host: "h", port: 9092, securityProtocol: "PLAINTEXT" }]),
    rack: fc.option(fc.constantFrom("r1", "r2"), { nil: null }),
    ...details
  }),
  fc.record({
    _tag: fc.constant("FenceNode" as const),
    commandId,
    nodeId: node,
    incarnation: fc.integer({ min: 1, max: 3 }),
    fenced: fc.boolean()
  }),
  fc.record({ _tag: fc.constant("UnregisterNode" as const), commandId, nodeId: node }),
  fc.record({
    _tag: fc.constant("CreateTopic" as const),
    commandId,
    name,
    topicId,
    internal: fc.boolean(),
    partitions,
    configs: fc.constantFrom([], [["retention.ms", "7"] as const], [["remote.storage.enable", "true"] as const])
  }),
  fc.record({ _tag: fc.constant("DeleteTopic" as const), commandId, topicId }),
  fc.record({
    _tag: fc.constant("CreatePartitions" as const),
    commandId,
    topicId,
    from: fc.integer({ min: 1, max: 3 }),
    partitions
  }),
  fc.record({ _tag: fc.constant("PartitionOps" as const), commandId, ops: fc.array(op, { maxLength: 3 }) }),
  fc.record({
    _tag: fc.constant("AlterConfigs" as const),
    commandId,
    resourceType: fc.constant(2 as const),
    resource: topicId,
    changes
  }),
  fc.record({
    _tag: fc.constant("AlterConfigs" as const),
    commandId,
    resourceType: fc.constant(4 as const),
    resource: fc.constantFrom("", "1"),
    changes
  }),
  fc.record({
    _tag: fc.constant("AlterConfigs" as const),
    commandId,
    resourceType: fc.constantFrom(16 as const, 32 as const),
    resource: fc.constantFrom("g", "h"),
    changes
  }),
  fc.record({
    _tag: fc.constant("AlterClientQuotas" as const),
    commandId,
    entity: quotaEntity,
    changes: fc.array(
      fc.record({
        key: fc.constantFrom("producer_byte_rate", "request_percentage"),
        value: fc.constantFrom(null, 1, 0.25, 1e12)
      }),
      { maxLength: 3 }
    )
  }),
  fc.record({
    _tag: fc.constant("AllocateProducerIds" as const),
    commandId,
    nodeId: node,
    count: fc.integer({ min: 1, max: 1000 })
  }),
  fc.record({
    _tag: fc.constant("CompareAndSet" as const),
    commandId,
    name: fc.constantFrom("a", "b"),
    expected: fc.constantFrom(null, "x"),
    value: fc.constantFrom(null, "", "x")
  }),
  fc.record({
    _tag: fc.constant("RaiseFormat" as const),
    commandId,
    format: fc.constantFrom(15, 16),
    surveyedAt: fc.nat()
  }),
  fc.record({
    _tag: fc.constant("AdvanceTiers" as const),
    commandId,
    tiers: fc.array(
      fc.record({
        topicId,
        partition: fc.nat(2),
        leaderEpoch: fc.nat(1),
        startOffset: fc.nat(9),
        end: fc.option(fc.record({ endOffset: fc.maxSafeNat(), timeline: fc.constant("t"), epoch: fc.nat(1) }))
      }),
      { maxLength: 4 }
    ),
    archiver: fc.constantFrom(null, { name: "a", value: "x" })
  }),
  fc.record({
    _tag: fc.constant("SetFeature" as const),
    commandId,
    name: fc.constantFrom("f", "g"),
    level: fc.integer({ min: 0, max: 2 })
  }),
  fc.record({
    _tag: fc.constantFrom("CreateAcls" as const, "DeleteAcls" as const),
    commandId,
    acls: fc.array(acl, { maxLength: 4 })
  }),
  fc.record({
    _tag: fc.constant("AlterScramCredentials" as const),
    commandId,
    user: fc.constantFrom("alice", "bob"),
    changes: fc.array(
      fc.record({
        mechanism: fc.constantFrom(1 as const, 2 as const),
        credential: fc.option(
          fc.record({
            salt: fc.uint8Array({ maxLength: 3 }),
            storedKey: fc.uint8Array({ maxLength: 3 }),
            serverKey: fc.uint8Array({ maxLength: 3 }),
            iterations: fc.constant(4096)
          })
        )
      }),
      { maxLength: 2 }
    )
  }),
  fc.record({
    _tag: fc.constant("PutDelegationToken" as const),
    commandId,
    token: fc.record({
      tokenId: fc.constantFrom("t", "u"),
      owner: fc.constant("User:alice"),
      requester: fc.constant("User:bob"),
      renewers: fc.constantFrom([], ["User:carol"]),
      issuedMs: fc.constant(1e12),
      maxMs: fc.constant(2e12),
      expiresMs: fc.constantFrom(1.1e12, 1.2e12)
    })
  }),
  fc.record({
    _tag: fc.constant("RemoveDelegationTokens" as const),
    commandId,
    tokenIds: fc.constantFrom(["t"], ["t", "u"], [])
  })
)

export const commands = fc.array(command, { maxLength: 40 })

export const replayAll = (list: ReadonlyArray<Command>, from: MetadataImage = emptyImage("cluster")): MetadataImage =>
  list.reduce((image, next) => replay(image, next, image.offset).image, from)
