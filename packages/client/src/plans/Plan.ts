/** The types of plans, and the pure rule that decides whether a plan may still be applied. */
import type { Change, ChangePlan, PlanEffect } from "@chronik-effect/core/admin/PlanRpcs.ts"
import type * as Effect from "effect/Effect"
import type { ClientError } from "../ClientError.ts"
import type { KafkaClient } from "../KafkaClient.ts"

export type { Change, PlanEffect }
export type ChangeOf<Call extends Change["call"]> = Extract<Change, { readonly call: Call }>
export type Plan<C = Change> = Omit<ChangePlan, "change"> & { readonly change: C }

/**
 * Facts by their description, such as "the id of topic orders". A fact that could not be observed is undefined. A fact
 * about something absent needs a value, such as "none". Ordinary traffic must not change any fact.
 */
export type Basis = Readonly<Record<string, string | undefined>>

export interface Decision<C> {
  /** The pinned change. Performing it twice in a row must have the same outcome as performing it once. */
  readonly change: C
  /** The same without its secrets, if it has any. */
  readonly shown?: C
  readonly effects: ReadonlyArray<PlanEffect>
  readonly warnings: ReadonlyArray<string>
  readonly basis: Basis
}

/**
 * Makes an observation that the change itself does not need. If it fails or is slow, the result is undefined, and the
 * plan says "Could not check `what`".
 */
export type Look = <A>(
  what: string,
  observation: Effect.Effect<A, { readonly message: string }>
) => Effect.Effect<A | undefined>

/** One kind of change. `observe` and `decide` get the pinned change when a plan is applied. */
export interface Kind<C, Seen, Result = void, Target = KafkaClient, E = ClientError> {
  /** Changes nothing. Fails only if the change itself would fail, and uses `look` for everything else. */
  observe(target: Target, change: C, look: Look): Effect.Effect<Seen, E>
  /** Pure. */
  decide(seen: Seen, change: C): Decision<C>
  /** The result must be plain JSON. */
  perform(target: Target, change: C): Effect.Effect<Result, E>
}

export type Verdict =
  | { readonly _tag: "Current" }
  | { readonly _tag: "Stale"; readonly reason: string }
  | { readonly _tag: "Unverified"; readonly fact: string }

const SHOWN_LENGTH_MAX = 80

/** Compares a plan's basis with the present facts. A fact that the plan did not know is not compared. */
export function verdictOf(planned: Plan["basis"], present: Basis): Verdict {
  let verdict: Verdict = { _tag: "Current" }
  for (const [fact, before] of Object.entries(planned)) {
    const now = Object.hasOwn(present, fact) ? present[fact] : undefined
    if (now === undefined) verdict = { _tag: "Unverified", fact }
    else if (now !== before) {
      const values = Math.max(before.length, now.length) > SHOWN_LENGTH_MAX ? "" : ` from ${before} to ${now}`
      return { _tag: "Stale", reason: `${fact} changed${values}` }
    }
  }
  return verdict
}

/** Returns a count with its noun, such as "1,200 records". */
export const counted = (count: number, noun: string): string =>
  `${String(count).replace(/\B(?=(\d{3})+$)/g, ",")} ${noun}${count === 1 ? "" : "s"}`
