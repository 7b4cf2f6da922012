/** Lets a higher layer keep records from expiring. */
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import type { Hold } from "@chronik-effect/core/group/share/UnfinishedWork.ts"
import type { MetadataImage, TopicImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import type { Effect } from "effect"
import type { PartitionStore } from "../log/PartitionStore.ts"

export type { Hold }

/** For a tiered log, `startOffset` is the start of its tier. */
export type Holds = (store: PartitionStore, startOffset: number) => Hold | undefined

/** The configs of all topics and groups, and those of this node. */
export interface Configs {
  readonly image: MetadataImage
  readonly broker: BrokerConfig
  /** The topics whose holds are needed. */
  readonly topics: ReadonlyArray<TopicImage>
}

/** Reads the holds under the present configs, or under those of a preview. */
export type ReadHolds = (previewed?: Configs) => Effect.Effect<Holds>
