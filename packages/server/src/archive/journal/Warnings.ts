/** An archiver's lasting warnings. The next archiver's audit finds them again, except for the lost points. */
import type { ArchiveWarning } from "@chronik-effect/core/archive/Status.ts"
import { Effect } from "effect"

type Kind =
  | "tier"
  | "damage"
  | "skipped"
  | "scrub"
  | "pages"
  | "points"
  | "sweep"
  | "rehearsal"
  | "timelines"
  | "expiring"

export class Warnings {
  readonly #messages = new Map<Kind, string>()

  get all(): ReadonlyArray<ArchiveWarning> {
    return Array.from(this.#messages, ([kind, message]) => ({ kind, message }))
  }

  get(kind: Kind): string | undefined {
    return this.#messages.get(kind)
  }

  /** Logs the message if it is new. Without a message, the warning ends. */
  set(kind: Kind, message: string | undefined): Effect.Effect<void> {
    return Effect.suspend(() => {
      const before = this.#messages.get(kind)
      if (message === undefined) this.#messages.delete(kind)
      else this.#messages.set(kind, message)
      if (message === undefined || message === before) return Effect.void
      return kind === "tier" || kind === "points" ? Effect.logError(message) : Effect.logWarning(message)
    })
  }
}
