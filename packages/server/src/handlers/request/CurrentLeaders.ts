/**
 * Leader hints for responses that redirect a client: the current leader and its endpoint, which save the client a
 * Metadata request.
 *
 * Each response that needs hints creates one instance, which collects the endpoints of the leaders that were looked up.
 * A partition without a leader gets no hint. A node without the controller gives none, because a client that has a hint
 * asks no other node.
 * @see KIP-951
 */
import type { MetadataImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { Effect } from "effect"
import { endpointOf } from "../../metadata/ClusterView.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { NodeHealth } from "../../observe/NodeHealth.ts"

interface CurrentLeader {
  readonly leaderId: number
  readonly leaderEpoch: number
}

interface NodeEndpoint {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
}

export class CurrentLeaders {
  readonly #image: MetadataImage | undefined
  readonly #listener: string
  readonly #endpoints = new Map<number, NodeEndpoint>()

  /** `listener` is the listener that the client connected through. Without an image, there are no hints. */
  constructor(image: MetadataImage | undefined, listener: string) {
    this.#image = image
    this.#listener = listener
  }

  /** Returns the partition's leader. The topic has either a name or an id, depending on the request version. */
  of(topic: { readonly name: string; readonly topicId: string }, partition: number): CurrentLeader | undefined {
    return this.#leaderOf(this.#image?.topic(topic.name) ?? this.#image?.topicById(topic.topicId), partition)
  }

  #leaderOf(topic: TopicImage | undefined, partition: number): CurrentLeader | undefined {
    const found = topic?.partitions[partition]
    const broker = found === undefined ? undefined : this.#image?.brokers.get(found.leader)
    const endpoint = broker === undefined ? undefined : endpointOf(broker, this.#listener)
    if (found === undefined || broker === undefined || endpoint === undefined || broker.fenced) return undefined
    const { nodeId, rack } = broker
    this.#endpoints.set(nodeId, { nodeId, host: endpoint.host, port: endpoint.port, rack })
    return { leaderId: nodeId, leaderEpoch: found.leaderEpoch }
  }

  get endpoints(): ReadonlyArray<NodeEndpoint> {
    return [...this.#endpoints.values()]
  }
}

export const makeCurrentLeaders: Effect.Effect<
  (listener: string) => CurrentLeaders,
  never,
  MetadataStore | NodeHealth
> = Effect.gen(function* () {
  const { image } = yield* MetadataStore
  const health = yield* NodeHealth
  return (listener) => new CurrentLeaders(health.contact === "kept" ? image() : undefined, listener)
})
