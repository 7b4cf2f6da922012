/** The archive's item in this node's health report. It is never a node problem, so that it cannot fail a probe. */
import type { HealthItem } from "@chronik-effect/core/node/HealthReport.ts"
import { Effect } from "effect"
import { Archive } from "../archive/Archive.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { MetadataStore } from "../metadata/MetadataStore.ts"

export const makeArchiveReport: Effect.Effect<() => ReadonlyArray<HealthItem>, never, NodeConfig | MetadataStore> =
  Effect.gen(function* () {
    const { isArchiveOff = false } = yield* NodeConfig
    const metadata = yield* MetadataStore
    const archive = yield* Archive
    return () => {
      if (archive !== undefined) return [{ item: "archive", status: archive.status() }]
      const hasHadOne = [...metadata.image().variables.keys()].some((name) => name.startsWith("archive/"))
      return hasHadOne && !isArchiveOff ? [{ item: "archive", status: null }] : []
    }
  })
