/** The types of plans, and the pure rule that decides whether a plan may still be applied. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Change, ChangePlan, PlanEffect } from "@chronik-effect/core/admin/PlanRpcs.ts"
import { utf8Bytes } from "@chronik-effect/core/base/Bytes.ts"
import { type Finding, findingOf, type Reason, type Sentences } from "@chronik-effect/core/model/Reason.ts"
import { murmur2 } from "@chronik-effect/core/record/Partitioner.ts"
import type * as Effect from "effect/Effect"
import type { Check, Failure } from "./Checks.ts"

export { counted, digits, listed } from "./Wording.ts"
export type { Change, PlanEffect }
export type ChangeOf<Call extends Change["call"]> = Extract<Change, { readonly call: Call }>
export type Plan<C = Change> = Omit<ChangePlan, "change" | "findings"> & {
  readonly change: C
  readonly findings: ReadonlyArray<Finding>
}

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
  /** The warnings and the notices. */
  readonly warnings: ReadonlyArray<Finding>
  /** Whether the change may delete something for good. A check that the cluster fails to answer then stops it. */
  readonly deletes?: boolean | undefined
  readonly basis: Basis
}

/**
 * Makes an observation that the change itself does not need. If it fails or is slow, the result is undefined, and the
 * plan has an unknown with the tag `check-failed`.
 */
export type Look = <A>(check: Check, observation: Effect.Effect<A, Failure>) => Effect.Effect<A | undefined>

/** One kind of change. `observe` and `decide` get the pinned change when a plan is applied. */
export interface Kind<C, Seen, Result = void, Target = KafkaClient, E = ClientError> {
  /** Asks the broker whether it would accept the change, before a plan is made. */
  validate?(target: Target, change: C): Effect.Effect<void, E>
  /**
   * For a change that Kafka's protocol cannot validate. Returns the change with which `perform` is run up to its first
   * changing request, which a node then only validates. Undefined skips that. `perform` must not produce records.
   */
  rehearsal?(change: C, seen: Seen): C | undefined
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
const CHECKSUM = "checksum "

const isReadable = (value: string): boolean => value.length <= SHOWN_LENGTH_MAX && !value.startsWith(CHECKSUM)

/** Compares a plan's basis with the present facts. A fact that the plan did not know is not compared. */
export function verdictOf(planned: Plan["basis"], present: Basis): Verdict {
  let verdict: Verdict = { _tag: "Current" }
  for (const [fact, before] of Object.entries(planned)) {
    const now = Object.hasOwn(present, fact) ? present[fact] : undefined
    if (now === undefined) verdict = { _tag: "Unverified", fact }
    else if (now !== before) {
      const values = isReadable(before) && isReadable(now) ? ` from ${before} to ${now}` : ""
      return { _tag: "Stale", reason: `${fact} changed${values}` }
    }
  }
  return verdict
}

/** Returns the effects or warnings whose condition holds. */
export const present = <A>(items: ReadonlyArray<A | false | "" | null | undefined>): ReadonlyArray<A> =>
  items.filter((item): item is A => Boolean(item))

type FindingsFrom = <R extends Reason>(
  sentences: Sentences<R>,
  reasons: NoInfer<ReadonlyArray<R | false | undefined>>
) => ReadonlyArray<Finding<R>>

const findingsFrom =
  (level: Finding["level"]): FindingsFrom =>
  (sentences, reasons) =>
    present(reasons).map((reason) => findingOf(level, sentences, reason))

/** Returns a warning for each reason whose condition holds. It stops the change, so an ordinary one must not have it. */
export const warningsFrom: FindingsFrom = findingsFrom("warning")

/** Returns a notice for each reason whose condition holds. */
export const noticesFrom: FindingsFrom = findingsFrom("notice")

export const isWarning = ({ level }: Finding): boolean => level === "warning"

export const reasonKey = ({ reason }: Pick<Finding, "reason">): string => JSON.stringify(reason)

/** Drops the findings that repeat an earlier reason. */
export const distinct = (findings: ReadonlyArray<Finding>): ReadonlyArray<Finding> => [
  ...new Map(findings.map((one) => [reasonKey(one), one])).values()
]

export const sumOf = <A>(items: ReadonlyArray<A>, figureOf: (item: A) => number): number =>
  items.reduce((sum, item) => sum + figureOf(item), 0)

export const idFact = (topic: string, id: string | undefined): Basis => ({ [`the id of topic ${topic}`]: id })

/** Stands for a fact of any size. */
export const fingerprint = (value: unknown): string =>
  CHECKSUM + (murmur2(utf8Bytes(JSON.stringify(value))) >>> 0).toString(16)
