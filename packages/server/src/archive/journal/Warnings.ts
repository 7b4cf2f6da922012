/** An archiver's lasting warnings. The next archiver's audit finds them again, and the metadata has the lost points. */
import type { ArchiveWarning } from "@chronik-effect/core/archive/Status.ts"
import type { ArchiveReason } from "@chronik-effect/core/conditions/ArchiveConditions.ts"
import type { ReasonOf } from "@chronik-effect/core/model/Reason.ts"
import { Effect, Equal } from "effect"
import { warningOf } from "../service/Warning.ts"

type Upkeep = ReasonOf<ArchiveReason, "archive-upkeep-failing">["task"]

type Kind =
  Upkeep | "tier" | "damage" | "skipped" | "points" | "lost" | "rehearsal" | "rivals" | "timelines" | "expiring"

export class Warnings {
  readonly #byKind = new Map<Kind, ArchiveWarning>()

  get all(): ReadonlyArray<ArchiveWarning> {
    return [...this.#byKind.values()]
  }

  get(kind: Kind): ArchiveWarning | undefined {
    return this.#byKind.get(kind)
  }

  /** Logs the warning if it is new. Without a reason, the warning ends. */
  set(kind: Kind, reason: ArchiveReason | undefined): Effect.Effect<void> {
    return Effect.suspend(() => {
      if (reason === undefined) return Effect.asVoid(Effect.succeed(this.#byKind.delete(kind)))
      const warning = warningOf(kind, reason)
      if (Equal.equals(warning.reason, this.#byKind.get(kind)?.reason)) return Effect.void
      this.#byKind.set(kind, warning)
      const { message } = warning
      return ["tier", "points", "lost"].includes(kind) ? Effect.logError(message) : Effect.logWarning(message)
    })
  }

  /** Notes why a task has failed. Without a cause, the task has succeeded. */
  setUpkeep(task: Upkeep, cause: string | undefined): Effect.Effect<void> {
    return this.set(task, cause === undefined ? undefined : { _tag: "archive-upkeep-failing", task, cause })
  }
}
