/**
 * The state machine that takes a failed job to its next attempt, or to its end. Its state is the step in progress.
 *
 * A share acknowledgement cannot join a transaction. So the job is accepted only after its copy is stored, and a fault
 * between the two leaves both. Each of them has counted the failed attempt, which bounds the repeats.
 */

import { PRECISION_MS } from "@chronik-effect/client/jobs/JobTopics.ts"
import { assert, unreachable } from "@chronik-effect/core/base/Assert.ts"
import type { Outcome } from "../api/Types.ts"
import type { DeadLetters } from "./DeadLetterSetup.ts"
import type { GroupRules } from "./GroupSetup.ts"
import { type RetryPolicy, withJitter } from "./Retry.ts"

export interface FateSettings {
  readonly rules: GroupRules
  readonly policy: RetryPolicy
  readonly deadLetters: DeadLetters
}

export interface Failure {
  /** `stopped` is the worker's doing, so the job neither waits nor ends. */
  readonly kind: "failed" | "rejected" | "stopped"
  readonly attempt: number
  readonly deliveryCount: number
  /** The delay that the handler has chosen. */
  readonly delayMs: number | undefined
  /** A random number from 0 to 1. */
  readonly chance: number
}

export type DeathCause = "rejected" | "exhausted"

export interface Acknowledge {
  readonly _tag: "Acknowledge"
  readonly type: Outcome
  readonly standsFor?: DeathCause | "retried" | "declined"
  /** What the worker reports once the broker has confirmed the acknowledgement. */
  readonly outcome: Outcome
  readonly isDead: boolean
}

interface Store {
  readonly failures: number
  /** The job may wait long, so it frees its slot. */
  readonly isPostponed?: boolean
}

export type Step =
  | (Store & { readonly _tag: "StoreRetry"; readonly delayMs: number })
  | (Store & { readonly _tag: "StoreLetter"; readonly cause: DeathCause })
  /** `precedesLoss` means that another failure may end the job without a dead letter. */
  | { readonly _tag: "Hold"; readonly delayMs: number; readonly endsAtStop: boolean; readonly precedesLoss: boolean }
  | Acknowledge

/**
 * A store that has `failed` did not get through to the cluster. One that is `postponed` was rejected for a reason that may
 * pass, such as a topic that cannot be created yet. One that is `refused` needs an operator.
 */
export type StepResult = "done" | "failed" | "postponed" | "refused"

/** Gives the job back without using up a delivery, so that restarts cannot end it. Apache Kafka counts the delivery. */
const DECLINE: Acknowledge = {
  _tag: "Acknowledge",
  type: "release",
  standsFor: "declined",
  outcome: "release",
  isDead: false
}

/**
 * Decides which attempt a delivery is. A suspect job is rescued, which means that its previous attempt fails and it does
 * not run, if another crash would lose some of it.
 */
export function attemptOf(
  { deadLetters }: FateSettings,
  job: { readonly storedAttempts: number; readonly deliveryCount: number; readonly isSuspect: boolean },
  canStoreRetries: boolean
): { readonly attempt: number; readonly isRescued: boolean } {
  const keepsMore = deadLetters.topic !== undefined && !(deadLetters.brokerKeeps && deadLetters.brokerKeepsHeaders)
  const isRescued = job.isSuspect && job.deliveryCount > 1 && keepsMore && canStoreRetries
  return { attempt: job.storedAttempts + job.deliveryCount - Number(isRescued), isRescued }
}

export class Fate {
  readonly #settings: FateSettings
  readonly #failure: Failure
  readonly #delayMs: number
  /** Whether the delay is long enough for a wait topic. */
  readonly #isLong: boolean
  readonly #deliveriesLeft: number
  #step: Step

  constructor(settings: FateSettings, failure: Failure) {
    const { kind, attempt, deliveryCount, delayMs, chance } = failure
    assert(attempt >= Math.max(1, deliveryCount - 1), "every delivery that has ended must count as an attempt")
    const shortestMs = kind === "stopped" ? 0 : (delayMs ?? settings.policy.delayAfter(attempt))
    assert(shortestMs >= 0, "a delay must not be negative")
    this.#settings = settings
    this.#failure = failure
    this.#delayMs = withJitter(shortestMs, delayMs === undefined ? chance : 0)
    this.#isLong = shortestMs >= PRECISION_MS
    this.#deliveriesLeft = settings.rules.deliveryLimit - deliveryCount
    this.#step = this.#first()
  }

  get step(): Step {
    return this.#step
  }

  completed(result: StepResult, isStopping: boolean): void {
    const step = this.#step
    assert(step._tag !== "Acknowledge", "an acknowledgement must be the last step")
    const next = this.#after(step, result, isStopping)
    if (next._tag === "Acknowledge" && next.type === "accept")
      assert(result === "done" && step._tag !== "Hold", "a failed job must be stored before it is accepted")
    this.#step = next
  }

  /** Whether a release is certain to end the job. */
  get #isLastDelivery(): boolean {
    return this.#settings.rules.areKnown && this.#deliveriesLeft <= 0
  }

  /** Whether releases could end the job without a dead letter. The last delivery is left to a crash. */
  get #dependsOnCopy(): boolean {
    const { rules, deadLetters } = this.#settings
    if (deadLetters.brokerKeeps) return false
    return !rules.areKnown || (deadLetters.topic === undefined && this.#deliveriesLeft <= 1)
  }

  #first(): Step {
    const { rules, policy } = this.#settings
    const { kind, attempt } = this.#failure
    if (kind === "rejected") return this.#end("rejected")
    if (kind === "failed" && attempt >= policy.attempts) return this.#end("exhausted")
    // A last delivery stalls its worker, so it is left to jobs that crash. With an unknown limit, any may be the last.
    const needsCopy = this.#isLong || this.#deliveriesLeft <= 1 || !rules.areKnown
    return needsCopy ? { _tag: "StoreRetry", delayMs: this.#delayMs, failures: 0 } : this.#withoutCopy()
  }

  #after(step: Exclude<Step, Acknowledge>, result: StepResult, isStopping: boolean): Step {
    if (step._tag !== "Hold" && this.#mustWait(step, result, isStopping))
      return isStopping ? DECLINE : { ...step, failures: step.failures + 1, isPostponed: true }
    switch (step._tag) {
      case "Hold":
        return this.#release()
      case "StoreRetry":
        if (result === "done")
          return { _tag: "Acknowledge", type: "accept", standsFor: "retried", outcome: "release", isDead: false }
        return result === "failed" && !isStopping ? { ...step, failures: step.failures + 1 } : this.#withoutCopy()
      case "StoreLetter":
        if (result === "done") return { ...this.#byBroker(step.cause), type: "accept", standsFor: step.cause }
        if (isStopping) return this.#release()
        if (result === "refused" && this.#settings.deadLetters.brokerKeeps) return this.#byBroker(step.cause)
        return { ...step, failures: step.failures + 1 }
      default:
        return unreachable(step)
    }
  }

  /** Whether the job may neither go on without this store, nor use up a delivery at a stop. */
  #mustWait({ _tag }: Exclude<Step, Acknowledge>, result: StepResult, isStopping: boolean): boolean {
    if (result !== "postponed" && !(result === "failed" && isStopping)) return false
    return _tag === "StoreRetry"
      ? this.#dependsOnCopy
      : result === "postponed" || !this.#settings.deadLetters.brokerKeeps
  }

  #withoutCopy(): Step {
    if (this.#isLastDelivery || (this.#deliveriesLeft <= 0 && this.#settings.deadLetters.topic !== undefined))
      return this.#end("exhausted")
    if (this.#delayMs === 0) return this.#release()
    const { deadLetters, policy } = this.#settings
    const isNextLast = this.#deliveriesLeft === 1 || this.#failure.attempt + 1 === policy.attempts
    const precedesLoss = isNextLast && deadLetters.topic === undefined && !deadLetters.brokerKeeps
    return { _tag: "Hold", delayMs: this.#delayMs, endsAtStop: this.#isLong, precedesLoss }
  }

  #end(cause: DeathCause): Step {
    if (this.#settings.deadLetters.topic === undefined) return this.#byBroker(cause)
    return { _tag: "StoreLetter", cause, failures: 0 }
  }

  #release(): Acknowledge {
    return { _tag: "Acknowledge", type: "release", outcome: "release", isDead: this.#isLastDelivery }
  }

  #byBroker(cause: DeathCause): Acknowledge {
    if (cause === "exhausted" && this.#isLastDelivery) return this.#release()
    return { _tag: "Acknowledge", type: "reject", outcome: cause === "rejected" ? "reject" : "release", isDead: true }
  }
}
