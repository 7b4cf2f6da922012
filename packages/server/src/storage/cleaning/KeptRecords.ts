/** The expired records that the last round of retention has kept, as conditions. They can fill a disk. */

import type { ClockReason, KeptByClock, KeptPoints } from "@chronik-effect/core/conditions/ClockConditions.ts"
import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { StorageReason } from "@chronik-effect/core/conditions/StorageConditions.ts"
import { isInDoubt } from "@chronik-effect/core/log/ClockJumps.ts"
import type { ReasonOf } from "@chronik-effect/core/model/Reason.ts"
import { Effect } from "effect"
import type { WallClock } from "../../actor/WallClock.ts"
import type { PartitionStore } from "../log/PartitionStore.ts"
import type { Hold } from "./Holds.ts"

type Held = ReasonOf<StorageReason, "records-held">

/** The size of a log's segments that stay only because of its hold, and of those that stay because of the clock. */
export interface Kept {
  readonly hold: Hold | undefined
  readonly heldBytes: number
  readonly sparedBytes: number
}

/** Two reasons with the same key differ only in their size. */
const keyOf = (reason: Held | ClockReason): string => {
  if (reason._tag === "records-held")
    return `${reason.topic}/${reason.areOffsetsKnown}/${reason.waitsFor}/${reason.group}`
  return reason._tag === "clock-jumped" ? `${reason.jumpedMs}` : reason._tag
}

export class KeptRecords {
  readonly #clock: WallClock["Service"]
  #logs: ReadonlyMap<PartitionStore, Kept> = new Map()
  #logged: ReadonlySet<string> = new Set()
  /** Returns the restore points that stay only because of the clock. */
  #points: () => KeptPoints | undefined = () => undefined

  constructor(clock: WallClock["Service"]) {
    this.#clock = clock
  }

  readonly conditions = (): ReadonlyArray<Held | ClockReason> => [...this.#held(), ...this.#doubted()]

  readonly watchPoints = (kept: () => KeptPoints | undefined): void => {
    this.#points = kept
  }

  readonly keptByClock = (): KeptByClock => {
    if (!isInDoubt(this.#clock.doubt())) return { bytes: 0 }
    let bytes = 0
    for (const [{ deleted }, { sparedBytes }] of this.#logs) if (!deleted) bytes += sparedBytes
    const points = this.#points()
    return points === undefined ? { bytes } : { bytes, points }
  }

  /** A jump matters only while it keeps something. A damaged file is a fault in itself. */
  #doubted(): ReadonlyArray<ClockReason> {
    const { jumpedMs, isAheadOfPeers, nodesBehind, lacksHistory } = this.#clock.doubt()
    const kept = this.keptByClock()
    if (lacksHistory && !isAheadOfPeers) return [{ _tag: "clock-file-damaged", ...kept }]
    if (kept.bytes === 0 && kept.points === undefined) return []
    const state = isAheadOfPeers ? "ahead-of-peers" : this.#clock.isStored() ? "stored" : "unstored"
    return [{ _tag: "clock-jumped", state, jumpedMs, nodesBehind, ...kept }]
  }

  #held(): ReadonlyArray<Held> {
    const held = new Map<string, Held>()
    for (const [{ deleted, identity }, { hold, heldBytes }] of this.#logs) {
      if (deleted || hold === undefined || heldBytes === 0) continue
      const { offset: _, ...why } = hold
      const own: Held = { _tag: "records-held", topic: identity.topic, ...why, bytes: heldBytes }
      held.set(keyOf(own), { ...own, bytes: heldBytes + (held.get(keyOf(own))?.bytes ?? 0) })
    }
    return [...held.values()]
  }

  /** Replaces the last round's findings, and logs the new conditions. */
  endRound(logs: ReadonlyMap<PartitionStore, Kept>): Effect.Effect<void> {
    this.#logs = logs
    const all = this.conditions()
    const begun = all.filter((reason) => !this.#logged.has(keyOf(reason)))
    this.#logged = new Set(all.map(keyOf))
    return Effect.forEach(begun, (reason) => Effect.logWarning(conditionOf(reason).message), { discard: true })
  }
}
