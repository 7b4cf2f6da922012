/** The expired records that the last round of retention has kept, as conditions. They can fill a disk. */
import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { StorageReason } from "@chronik-effect/core/conditions/StorageConditions.ts"
import type { ReasonOf } from "@chronik-effect/core/model/Reason.ts"
import { Effect } from "effect"
import type { PartitionStore } from "../log/PartitionStore.ts"
import type { Hold } from "./Holds.ts"

type Held = ReasonOf<StorageReason, "records-held">
type Jumped = ReasonOf<StorageReason, "clock-jumped">

/** The size of a log's segments that stay only because of its hold, and of those that stay because of the clock. */
export interface Kept {
  readonly hold: Hold | undefined
  readonly heldBytes: number
  readonly sparedBytes: number
}

/** Two reasons with the same key differ only in their size. */
const keyOf = (reason: Held | Jumped): string =>
  reason._tag === "clock-jumped" ? `${reason.jumpedMs}` : `${reason.topic}/${reason.areOffsetsKnown}/${reason.group}`

export class KeptRecords {
  #logs: ReadonlyMap<PartitionStore, Kept> = new Map()
  #clock: Pick<Jumped, "state" | "jumpedMs"> | undefined
  #logged: ReadonlySet<string> = new Set()

  readonly conditions = (): ReadonlyArray<Held | Jumped> => {
    const held = new Map<string, Held>()
    let bytes = 0
    for (const [{ deleted, identity }, { hold, heldBytes, sparedBytes }] of this.#logs) {
      if (deleted) continue
      bytes += sparedBytes
      if (hold === undefined || heldBytes === 0) continue
      const { group, areOffsetsKnown } = hold
      const own: Held = { _tag: "records-held", topic: identity.topic, group, areOffsetsKnown, bytes: heldBytes }
      held.set(keyOf(own), { ...own, bytes: heldBytes + (held.get(keyOf(own))?.bytes ?? 0) })
    }
    const clock = bytes > 0 ? this.#clock : undefined
    return clock === undefined ? [...held.values()] : [...held.values(), { _tag: "clock-jumped", ...clock, bytes }]
  }

  /** Replaces the last round's findings, and logs the new conditions. `clock` is undefined unless it has jumped. */
  endRound(
    logs: ReadonlyMap<PartitionStore, Kept>,
    clock: Pick<Jumped, "state" | "jumpedMs"> | undefined
  ): Effect.Effect<void> {
    this.#logs = logs
    this.#clock = clock
    const all = this.conditions()
    const begun = all.filter((reason) => !this.#logged.has(keyOf(reason)))
    this.#logged = new Set(all.map(keyOf))
    return Effect.forEach(begun, (reason) => Effect.logWarning(conditionOf(reason).message), { discard: true })
  }
}
