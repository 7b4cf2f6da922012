/**
 * Leader hints for responses that redirect a client: the current leader and its endpoint, which save the client a
 * Metadata request.
 *
 * Each response that needs hints creates one instance, which collects the endpoints of the leaders that were looked up.
 * A partition without a leader gets no hint.
 * @see KIP-951
 */
import type { MetadataImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { endpointOf } from "../../metadata/ClusterView.ts"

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
  readonly #image: MetadataImage
  readonly #listener: string
  readonly #endpoints = new Map<number, NodeEndpoint>()

  /** `listener` is the listener that the client connected through. */
  constructor(image: MetadataImage, listener: string) {
    this.#image = image
    this.#listener = listener
  }

  /** Returns the partition's leader. The topic has either a name or an id, depending on the request version. */
  of(topic: { readonly name: string; readonly topicId: string }, partition: number): CurrentLeader | undefined {
    return this.#leaderOf(this.#image.topic(topic.name) ?? this.#image.topicById(topic.topicId), partition)
  }

  #leaderOf(topic: TopicImage | undefined, partition: number): CurrentLeader | undefined {
    const found = topic?.partitions[partition]
    const broker = found === undefined ? undefined : this.#image.brokers.get(found.leader)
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
