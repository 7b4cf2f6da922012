/**
 * What a broker keeps across a reset, for the sake of clients that are still running.
 *
 * The cluster id stays, because clients complain when it changes. The producer ids continue where they left off.
 * Otherwise an old and a new producer could share an id, and the records of one would be dropped as the other's retries.
 */

import { NodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Effect } from "effect"

export interface IssuedIds {
  readonly clusterId: string
  readonly nextProducerId: number
}

/** Makes sure that no producer id below `nextProducerId` is issued from now on. */
export const skipProducerIds = Effect.fnUntraced(function* (nextProducerId: number) {
  const metadata = yield* MetadataStore
  const { nodeId } = yield* NodeConfig
  const count = nextProducerId - metadata.image().nextProducerId
  if (count > 0) yield* metadata.propose({ _tag: "AllocateProducerIds", nodeId, count })
})
