/** What all fetches of a node share. */

import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import type { WorkBudget } from "@chronik-effect/core/quota/WorkBudget.ts"
import type { Effect, Semaphore } from "effect"
import type { Deadlines } from "../../actor/Deadlines.ts"
import type { EventLoopTick } from "../../io/process/EventLoopTick.ts"
import type { Connection } from "../../network/RequestHandler.ts"
import type { MeasureSet } from "../../observe/Measures.ts"
import type { Recorder } from "../../observe/Recorder.ts"
import type { ClientQuotas } from "../../quota/ClientQuotas.ts"
import type { Partitions } from "../../replication/Partitions.ts"
import type { TieredLogs } from "../../replication/TieredLogs.ts"
import type { RecordAccess } from "../access/RecordAccess.ts"
import type { CurrentLeaders } from "../request/CurrentLeaders.ts"
import type { CatchUp } from "../request/MetadataCatchUp.ts"
import type { closestReplicas } from "./ClosestReplica.ts"
import type { FetchSessions } from "./FetchSessions.ts"
import type { ResponseBudget } from "./ResponseBudget.ts"

export interface FetchServices {
  readonly partitions: Partitions["Service"]
  readonly tiered: TieredLogs
  readonly hasArchive: boolean
  readonly hasProducers: () => boolean
  readonly workBudget: WorkBudget
  readonly deadlines: Deadlines["Service"]
  readonly delayed: DelayedFetches
  readonly turn: EventLoopTick
  readonly budget: ResponseBudget
  readonly coldReads: Semaphore.Semaphore
  runningColdReads: number
  readonly quotas: ClientQuotas["Service"]
  readonly sessions: FetchSessions
  /** The clock of the sessions. */
  readonly nowMs: () => number
  readonly responseBytesMax: number
  readonly image: () => MetadataImage
  readonly leadersFor: (listener: string) => CurrentLeaders
  readonly closestIn: ReturnType<typeof closestReplicas>
  readonly measures: MeasureSet
  readonly recorder: Recorder
  readonly runFork: (effect: Effect.Effect<void>) => void
  readonly catchUp: CatchUp
  readonly access: RecordAccess | undefined
}

interface DelayedFetch {
  abandon(): void
}

/** The delayed fetches by connection, so that they can be canceled when the connection closes. */
export class DelayedFetches {
  readonly #byConnection = new Map<number, Set<DelayedFetch>>()

  add(connection: Connection, fetch: DelayedFetch): void {
    const known = this.#byConnection.get(connection.id)
    if (known === undefined) this.#byConnection.set(connection.id, new Set([fetch]))
    else known.add(fetch)
  }

  remove(connection: Connection, fetch: DelayedFetch): void {
    const known = this.#byConnection.get(connection.id)
    if (known?.delete(fetch) === true && known.size === 0) this.#byConnection.delete(connection.id)
  }

  abandon(connection: Connection): void {
    for (const fetch of this.#byConnection.get(connection.id) ?? []) fetch.abandon()
  }
}
