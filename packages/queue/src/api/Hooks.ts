/** Calls a worker's hooks, or their defaults. A hook that fails is printed, and affects no job. */
import { command } from "@chronik-effect/core/text/Command.ts"
import { endSentence } from "@chronik-effect/core/text/Sentence.ts"
import { type JobFailure, jobFailures } from "@chronik-effect/platform/runtime/JobFailures.ts"
import { awaitHook } from "./Contexts.ts"
import { CONTROL, type Control, type Witness } from "./Control.ts"
import { renderFailure } from "./Failures.ts"
import type { QueueError } from "./QueueError.ts"
import { runningHeaders } from "./Records.ts"
import { print, printText } from "./Reports.ts"
import type { Job, Outcome, WorkOptions } from "./Types.ts"

export type WorkerOptions<T> = WorkOptions<T> & { readonly [CONTROL]?: Control }

export interface Death {
  readonly group: string
  readonly error: QueueError
  readonly reason: string
  /** Whether the worker knows that the job has a dead letter. */
  readonly isKept: boolean
}

export class Hooks<T> {
  /** Set once the worker has joined its group. */
  memberId: string | undefined
  readonly #options: WorkerOptions<T>

  constructor(options: WorkerOptions<T>) {
    this.#options = options
    options[CONTROL]?.onWitness?.(this.witness)
  }

  readonly witness: Witness = (source, job, render) => {
    if (!jobFailures.hasSubscribers) return
    const { reason, trace } = render()
    jobFailures.publish({
      memberId: this.memberId,
      source,
      job: job && { id: job.id, attempt: job.attempt },
      reason,
      trace: trace()
    } satisfies JobFailure)
  }

  onError(error: QueueError, job?: Job<T | undefined>): void {
    this.#call("onError", job, () => (this.#options.onError ?? print)(error, job))
  }

  onAcknowledged(job: Job<T | undefined>, outcome: Outcome): void {
    const { onAcknowledged } = this.#options
    if (onAcknowledged) this.#call("onAcknowledged", job, () => onAcknowledged(job, outcome))
  }

  /** Resolves when the hook has ended, or has begun to stop its worker. */
  onDead(job: Job<T | undefined>, death: Death): Promise<void> {
    const { onDead = () => this.#logDeath(job, death) } = this.#options
    return new Promise((end) => this.#call("onDead", job, () => awaitHook(() => onDead(job, death.error), end)))
  }

  #logDeath(job: Job, { group, reason, isKept }: Death): void {
    const { deadLetter, [CONTROL]: control } = this.#options
    const flags = { "--id": job.id, "--dead-letter": typeof deadLetter === "string" && deadLetter }
    const advice = isKept
      ? `To see its dead letter, run "${command("chronik-effect group jobs", group, flags)}".`
      : "This worker has stored no dead letter, so the job may be discarded."
    const message = `Job ${job.id} is dead after attempt ${job.attempt}, and will not run again: ${endSentence(reason)} ${advice}`
    if (control?.logDeath === undefined) printText(message)
    else control.logDeath(message, job)
  }

  #call(name: string, job: Job | undefined, hook: () => unknown): void {
    runningHeaders
      .run(undefined, async () => hook())
      .catch((cause) => {
        console.error(`chronik-effect/queue: ${name} failed:`, cause)
        this.witness(name, job, () => renderFailure({ message: "undefined", cause }))
      })
  }
}
