/**
 * The waits of one Produce request, for the list of requests in flight and for its trace. An ordinary request only
 * registers its appends here. Texts are built on demand, or after an unusual wait.
 */
import { monotonicMicros } from "../../io/process/EventLoopTick.ts"
import type { Stages } from "../../observe/RequestStages.ts"
import { type Handling, IN_HANDLER, type PastWait, type Wait } from "../../observe/Waits.ts"
import type { Append, AppendWait, QueueReason } from "../../replication/Append.ts"
import type { Partition } from "../../replication/Partition.ts"

export const VERIFICATION: Wait = {
  stage: "verify",
  by: "transaction coordinator",
  text: "Waiting for the coordinator to verify the transaction"
}

export const VALIDATION: Wait = {
  stage: "validate",
  by: "codec thread",
  text: "Waiting for the validation of a large compressed batch"
}

/** A request with many large batches waits once per batch. Further waits count as validation. */
const SUSPENSIONS_MAX = 16

const STAGES: Readonly<Record<AppendWait["stage"], string>> = {
  mailbox: "mailbox",
  "local-disk": "sync",
  replicas: "replicate"
}

const QUEUE_REASONS: Readonly<Record<QueueReason, string>> = {
  "wal-space": "Partition mailbox, while the write-ahead log had no space",
  "leadership-transfer": "Partition mailbox, during a leadership transfer",
  "no-controller": "Partition mailbox, while the controller was unreachable"
}

const waitOf = (partition: Partition, append: Append): Wait => {
  const { stage, waitsFor, nodes } = partition.waitOf(append)
  return { stage: STAGES[stage], by: partition.name, text: waitsFor, nodes }
}

/** A class, because V8 may allocate an object literal in the old generation, where it would keep its request alive. */
class Submitted {
  readonly partition: Partition
  readonly append: Append
  readonly next: Submitted | undefined

  constructor(partition: Partition, append: Append, next: Submitted | undefined) {
    this.partition = partition
    this.append = append
    this.next = next
  }
}

export class ProduceWaits implements Handling {
  readonly isLongPoll = false
  pastWaits: ReadonlyArray<PastWait> | undefined = undefined
  readonly #isPending: (append: Append) => boolean
  /** The appends, newest first. */
  #submitted: Submitted | undefined = undefined
  /** The wait that delays the request's batches before they reach their partitions. */
  #suspension: (Wait & { readonly fromMicros: number }) | undefined = undefined
  #stages: Stages | undefined = undefined

  constructor(isPending: (append: Append) => boolean) {
    this.#isPending = isPending
  }

  submitted(partition: Partition, append: Append): void {
    this.#submitted = new Submitted(partition, append, this.#submitted)
  }

  /** `stages` is set if the wait is a call to a coordinator, which can then say what it waits for. */
  suspended(wait: Wait, stages?: Stages): void {
    this.#stages = stages
    this.#suspension = { ...wait, fromMicros: monotonicMicros() }
  }

  resumed(): void {
    if (this.#suspension !== undefined && (this.pastWaits?.length ?? 0) < SUSPENSIONS_MAX) {
      this.#add({ ...this.#suspension, toMicros: monotonicMicros() })
    }
    this.#suspension = undefined
    this.#stages = undefined
  }

  /** Records what the request is still waiting for at its timeout. Returns the append that it waits for. */
  timedOut(): Append | undefined {
    const pending = this.#oldest(this.#isPending)
    if (pending === undefined) return undefined
    const wait = waitOf(pending.partition, pending.append)
    const fromMicros = wait.stage === STAGES.mailbox ? pending.append.queuedMicros : undefined
    this.#add({ ...wait, text: `Timed out: ${wait.text}`, fromMicros })
    return pending.append
  }

  /** Records the time that an append spent in its partition's mailbox. */
  dequeued(append: Append): void {
    const { queuedMicros, queuedFor, appendedMicros } = append
    this.#add({
      stage: "mailbox",
      by: this.partitionOf(append)?.name ?? "partition",
      text: queuedFor === undefined ? "Partition mailbox" : QUEUE_REASONS[queuedFor],
      fromMicros: queuedMicros,
      isForWal: queuedFor === "wal-space",
      ...(appendedMicros === 0 ? {} : { toMicros: appendedMicros })
    })
  }

  partitionOf(append: Append | undefined): Partition | undefined {
    let one = this.#submitted
    while (one !== undefined && one.append !== append) one = one.next
    return one?.partition
  }

  awaitedPartition(): Partition | undefined {
    return (this.#oldest(this.#isPending) ?? this.#submitted)?.partition
  }

  currentWait(): Wait {
    if (this.#stages?.holder !== undefined) return { ...this.#stages.currentWait(), stage: VERIFICATION.stage }
    const pending = this.#oldest(this.#isPending)
    return this.#suspension ?? (pending === undefined ? IN_HANDLER : waitOf(pending.partition, pending.append))
  }

  #oldest(matches: (append: Append) => boolean): Submitted | undefined {
    let found: Submitted | undefined
    for (let one = this.#submitted; one !== undefined; one = one.next) if (matches(one.append)) found = one
    return found
  }

  #add(wait: PastWait): void {
    this.pastWaits = [...(this.pastWaits ?? []), wait]
  }
}
