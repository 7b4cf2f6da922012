/**
 * The lasting conditions of this node (`core/conditions`). Every health check reads this one list, so that all of them
 * agree. Only problems affect the node's health, and only their changes are logged here.
 *
 * The list is in memory. A component whose condition outlasts a restart raises it again at startup.
 */

import { rethrowAssertion } from "@chronik-effect/core/base/Assert.ts"
import { type ConditionCode, type ConditionReason, conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { ProblemReason } from "@chronik-effect/core/conditions/ProblemConditions.ts"
import { isProblemKind, type Problem, type ProblemKind, WRITE_PROBLEMS } from "@chronik-effect/core/model/Problem.ts"
import type { Reason, ReasonOf } from "@chronik-effect/core/model/Reason.ts"
import { type Contact, hasStaleMetadata } from "@chronik-effect/core/node/Standing.ts"
import { Context, Effect, Latch, type Scope } from "effect"

export type ProblemListener = (problem: Problem, change: "reported" | "cleared") => void

/** The reason of a condition that leaves the node healthy. */
export type WarningReason = Exclude<ConditionReason, ProblemReason>

/** Returns the conditions that hold now. It runs for each health report and scrape, so it may inspect a few local files, but never waits. */
export type ConditionSource = () => ReadonlyArray<WarningReason>

/** A node has at most one raised condition per code, topic and partition, which bounds the list. */
export interface ConditionKey {
  readonly kind: ConditionCode
  readonly topic?: string
  readonly partition?: number
}

const keyOf = ({ kind, topic, partition }: ConditionKey): string => `${kind}/${topic ?? ""}/${partition ?? ""}`

const placeOf = ({ topic, partition }: Reason): Omit<ConditionKey, "kind"> => ({
  ...(typeof topic === "string" && { topic }),
  ...(typeof partition === "number" && { partition })
})

const isProblem = (reason: ConditionReason): reason is ProblemReason => isProblemKind(reason._tag)

export const problemOf = (reason: ProblemReason): Problem => {
  const { message, observation, advice } = conditionOf(reason)
  return { kind: reason._tag, ...placeOf(reason), message, observation, advice, reason }
}

/** A failing source must not fail the health report, which would hide the other conditions and make the node unhealthy. */
const reasonsOf = (source: ConditionSource): ReadonlyArray<WarningReason> => {
  try {
    return source()
  } catch (error) {
    rethrowAssertion(error)
    return [{ _tag: "conditions-incomplete", cause: error instanceof Error ? error.message : String(error) }]
  }
}

export class ProblemList {
  readonly #problems = new Map<string, Problem>()
  readonly #warnings = new Map<string, WarningReason>()
  readonly #sources = new Set<ConditionSource>()
  readonly #listeners = new Set<ProblemListener>()
  /** Whether a cluster node has yet to catch up after its start (`core/node/CatchUp`). Once false, it stays false. */
  isCatchingUp = false
  #contact: Contact = "kept"
  readonly #stale = Latch.makeUnsafe(false)
  /** Completes while the node `hasStaleMetadata`. */
  readonly untilStale: Effect.Effect<void> = this.#stale.await
  #expiringBytes: number | undefined
  #full: ReasonOf<ProblemReason, "disk-full"> | undefined

  /** As of the controller actor's latest round. A standalone node is its own controller. */
  get contact(): Contact {
    return this.#contact
  }

  set contact(contact: Contact) {
    this.#contact = contact
    if (hasStaleMetadata(contact)) this.#stale.openUnsafe()
    else this.#stale.closeUnsafe()
  }

  /** What the recent changes of retention will delete from the disk. The conditions about disk space show it. */
  get expiringBytes(): number | undefined {
    return this.#expiringBytes
  }

  set expiringBytes(bytes: number | undefined) {
    this.#expiringBytes = bytes
    if (this.#full !== undefined && this.has("disk-full")) this.raise(this.#full)
  }

  /** Adds a condition until `clear` is called. It replaces the one with the same code, `topic` and `partition`. */
  raise(reason: ConditionReason): void {
    if (reason._tag === "disk-full") {
      this.#full = reason
      this.#report({ ...reason, ...(this.#expiringBytes && { expiringBytes: this.#expiringBytes }) })
    } else if (isProblem(reason)) this.#report(reason)
    else this.#warnings.set(keyOf({ kind: reason._tag, ...placeOf(reason) }), reason)
  }

  /** Asks the source whenever the list is read, until the returned function is called. Such a condition cannot go stale. */
  derive(source: ConditionSource): () => void {
    this.#sources.add(source)
    return () => void this.#sources.delete(source)
  }

  /** Repeating an unchanged problem has no effect. */
  #report(reason: ProblemReason): void {
    const problem = problemOf(reason)
    const key = keyOf(problem)
    if (JSON.stringify(this.#problems.get(key)?.reason) === JSON.stringify(reason)) return
    this.#problems.set(key, problem)
    for (const listener of this.#listeners) listener(problem, "reported")
  }

  clear(conditionKey: ConditionKey): void {
    const key = keyOf(conditionKey)
    this.#warnings.delete(key)
    const problem = this.#problems.get(key)
    if (problem === undefined) return
    this.#problems.delete(key)
    for (const listener of this.#listeners) listener(problem, "cleared")
  }

  /** Returns whether there is a node-wide problem of this kind, one without a partition. */
  has(kind: ProblemKind): boolean {
    return this.#problems.has(keyOf({ kind }))
  }

  /** Whether the node rejects all writes. */
  get isUnavailable(): boolean {
    return WRITE_PROBLEMS.some((kind) => this.has(kind)) || this.has("no-controller")
  }

  /** The conditions that are not problems. */
  get warnings(): ReadonlyArray<WarningReason> {
    return [...this.#warnings.values(), ...[...this.#sources].flatMap(reasonsOf)]
  }

  /** The problems, oldest first. */
  get all(): ReadonlyArray<Problem> {
    return [...this.#problems.values()]
  }

  /** Calls the listener on each change, until the returned function is called. */
  listen(listener: ProblemListener): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }
}

/** The node's problem list. */
export class NodeHealth extends Context.Service<NodeHealth, ProblemList>()("chronik/NodeHealth") {}

/** Adds the source's conditions to the node's list while the scope is open. */
export const deriveConditions = (source: ConditionSource): Effect.Effect<void, never, NodeHealth | Scope.Scope> =>
  Effect.gen(function* () {
    const stop = (yield* NodeHealth).derive(source)
    yield* Effect.addFinalizer(() => Effect.sync(stop))
  })
