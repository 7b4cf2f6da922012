/**
 * Estimates the heap that a metadata image takes on each node, including the replicas that it assigns to the node. The
 * sizes were measured with `npm run bench -- capacity`.
 */
import { HashMap, Option } from "effect"
import { unreachable } from "../base/Assert.ts"
import { textBytes } from "../memory/StateKinds.ts"
import { aclKey } from "../security/Acl.ts"
import type { DelegationToken } from "../security/Credentials.ts"
import { entityKey } from "./ClientQuotas.ts"
import { type AlterConfigs, type Command, ConfigResource } from "./Command.ts"
import type { MetadataImage, PartitionImage, TopicImage } from "./MetadataImage.ts"

const TOPIC_BYTES = 2_500
const PARTITION_BYTES = 600
/** A replica that is in use. An unused one takes half as much, but its first write starts its fiber, and must succeed. */
const REPLICA_BYTES = 12_000
/** What replication adds to a replica for each of its peers. */
const PEER_BYTES = 1_200
const ACL_BYTES = 750
const USER_BYTES = 1_400
const QUOTA_BYTES = 750
const CONFIGS_BYTES = 450
const CONFIG_BYTES = 80

export type MetadataKind = "partitions" | "acls" | "users" | "quotas" | "configs"

const KINDS: ReadonlyArray<MetadataKind> = ["partitions", "acls", "users", "quotas", "configs"]

/** The bytes of a part of an image, or the difference between two. */
export class Footprint {
  /** What every node holds. */
  readonly shared: Record<MetadataKind, number> = { partitions: 0, acls: 0, users: 0, quotas: 0, configs: 0 }
  /** The bytes of each node's replicas. */
  readonly replicas = new Map<number, number>()

  add(other: Footprint, sign: 1 | -1 = 1): this {
    for (const kind of KINDS) this.shared[kind] += sign * other.shared[kind]
    for (const [node, bytes] of other.replicas) this.addReplica(node, sign * bytes)
    return this
  }

  addReplica(node: number, bytes: number): void {
    const sum = (this.replicas.get(node) ?? 0) + bytes
    if (sum === 0) this.replicas.delete(node)
    else this.replicas.set(node, sum)
  }

  /** `images` is the number of images that the node may hold at once. */
  byKindOn(node: number, images = 1): Record<MetadataKind, number> {
    const bytes = { ...this.shared }
    for (const kind of KINDS) bytes[kind] *= images
    bytes.partitions += this.replicas.get(node) ?? 0
    return bytes
  }

  bytesOn(node: number, images = 1): number {
    return KINDS.reduce((sum, kind) => sum + images * this.shared[kind], this.replicas.get(node) ?? 0)
  }

  /** The first kind that has any bytes. A single command concerns one kind. */
  get kind(): MetadataKind | undefined {
    return KINDS.find((kind) => this.shared[kind] > 0)
  }
}

type Configs = ReadonlyMap<string, string>

const configsBytes = (configs: Configs | undefined): number =>
  [...(configs ?? [])].reduce((sum, [name, value]) => sum + CONFIG_BYTES + name.length + textBytes(value), 0)

const addPartition = (sum: Footprint, partition: PartitionImage | undefined): void => {
  if (partition === undefined) return
  const { replicas } = partition
  sum.shared.partitions += PARTITION_BYTES
  for (const node of replicas) sum.addReplica(node, REPLICA_BYTES + (replicas.length - 1) * PEER_BYTES)
}

const addTopic = (sum: Footprint, topic: TopicImage | undefined): void => {
  if (topic === undefined) return
  sum.shared.partitions += TOPIC_BYTES + 2 * topic.name.length + configsBytes(topic.configs)
  for (const partition of topic.partitions) addPartition(sum, partition)
}

/** The key repeats the text of an ACL or a quota, and so does the authorizer's index. */
const aclBytes = (key: string): number => ACL_BYTES + 3 * textBytes(key)
const quotaBytes = (key: string): number => QUOTA_BYTES + 2 * textBytes(key)

const userBytes = (name: string, credentials: ReadonlyMap<unknown, { readonly salt: Uint8Array }>): number =>
  [...credentials.values()].reduce((sum, { salt }) => sum + USER_BYTES + salt.length, textBytes(name))

const tokenBytes = ({ owner, requester, renewers }: DelegationToken): number =>
  [owner, requester, ...renewers].reduce((sum, name) => sum + CONFIG_BYTES + textBytes(name), CONFIGS_BYTES)

const namedBytes = (name: string, configs: Configs): number => CONFIGS_BYTES + textBytes(name) + configsBytes(configs)

/** Sums the entries with these keys, or all entries. */
const sumOf = <A>(
  entries: HashMap.HashMap<string, A>,
  bytesOf: (key: string, value: A) => number,
  keys?: ReadonlyArray<string>
): number => {
  if (keys === undefined) return HashMap.reduce(entries, 0, (sum, value, key) => sum + bytesOf(key, value))
  const bytesAt = (key: string): number =>
    Option.match(HashMap.get(entries, key), { onNone: () => 0, onSome: (value) => bytesOf(key, value) })
  return [...new Set(keys)].reduce((sum, key) => sum + bytesAt(key), 0)
}

const tokensBytes = (image: MetadataImage, ids?: ReadonlyArray<string>): number =>
  sumOf(image.delegationTokens, (_, token) => tokenBytes(token), ids)

export function footprintOf(image: MetadataImage): Footprint {
  const sum = new Footprint()
  for (const topic of image.topics()) addTopic(sum, topic)
  sum.shared.acls = sumOf(image.acls, aclBytes)
  sum.shared.users = sumOf(image.scramUsers, userBytes) + tokensBytes(image)
  sum.shared.quotas = sumOf(image.clientQuotas, quotaBytes)
  sum.shared.configs = sumOf(image.groupConfigs, namedBytes) + sumOf(image.clientMetrics, namedBytes)
  return sum
}

const addConfigs = (sum: Footprint, image: MetadataImage, { resourceType, resource }: AlterConfigs): void => {
  if (resourceType === ConfigResource.TOPIC) sum.shared.partitions = configsBytes(image.topicById(resource)?.configs)
  if (resourceType === ConfigResource.GROUP) sum.shared.configs = sumOf(image.groupConfigs, namedBytes, [resource])
  if (resourceType === ConfigResource.CLIENT_METRICS)
    sum.shared.configs = sumOf(image.clientMetrics, namedBytes, [resource])
}

/** Returns the footprint of the entries that a command can change. Its difference is that of the whole image. */
export function touchedBy(command: Command, image: MetadataImage): Footprint {
  const sum = new Footprint()
  switch (command._tag) {
    case "CreateTopic":
    case "DeleteTopic":
    case "CreatePartitions":
      addTopic(sum, image.topicById(command.topicId))
      return sum
    case "PartitionOps": {
      const moves = command.ops.filter(({ replicas }) => replicas !== null)
      for (const moved of new Set(moves.map((op) => image.topicById(op.topicId)?.partitions[op.partition])))
        addPartition(sum, moved)
      return sum
    }
    case "ResetPartition":
      addPartition(sum, image.topicById(command.topicId)?.partitions[command.partition])
      return sum
    case "AlterConfigs":
      addConfigs(sum, image, command)
      return sum
    case "AlterClientQuotas":
      sum.shared.quotas = sumOf(image.clientQuotas, quotaBytes, [entityKey(command.entity)])
      return sum
    case "CreateAcls":
    case "DeleteAcls":
      sum.shared.acls = sumOf(image.acls, aclBytes, command.acls.map(aclKey))
      return sum
    case "AlterScramCredentials":
      sum.shared.users = sumOf(image.scramUsers, userBytes, [command.user])
      return sum
    case "PutDelegationToken":
      sum.shared.users = tokensBytes(image, [command.token.tokenId])
      return sum
    case "RemoveDelegationTokens":
      sum.shared.users = tokensBytes(image, command.tokenIds)
      return sum
    // These change a few values per node, or per topic.
    case "RegisterNode":
    case "FenceNode":
    case "UnregisterNode":
    case "AllocateProducerIds":
    case "SetFeature":
    case "CompareAndSet":
    case "AdvanceTiers":
    case "RaiseFormat":
      return sum
    default:
      return unreachable(command)
  }
}

export const changeBy = (command: Command, before: MetadataImage, after: MetadataImage): Footprint =>
  touchedBy(command, after).add(touchedBy(command, before), -1)
