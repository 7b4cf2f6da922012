/**
 * The interface between the coordinator runtime and the group and transaction state machines, whose state is stored in
 * a replicated log.
 *
 * A request never changes durable state directly. Instead, `decide` returns a decision: the records that would change
 * the state, and the responses to send once those records are committed. The runtime appends the records of many
 * decisions as one batch and passes each committed record to `replay`, the only place where durable state changes.
 * State that is not in the log, such as waiting requests and session deadlines, may change in `decide`, because losing
 * it costs a retry but no data.
 *
 * Each request has an id, called its ticket. A request either gets its response in its own decision, or waits until a
 * later decision, timeout or replay responds to its ticket.
 *
 * Time is passed in as data. The state machine tracks its own deadlines, in `Moment.timerMs`: `nextDeadline` returns
 * the earliest one, and `tick` handles those that have expired. Nothing here depends on fibers, clocks or partitions.
 */

import type { BytesByKind } from "../memory/StateKinds.ts"
import type { ErrorCode } from "../model/ErrorCode.ts"
import type { Moment } from "../model/Moment.ts"

/**
 * The id that matches a response to its request. The runtime assigns it, and it is unique for the lifetime of one state
 * machine.
 */
export type Ticket = number

/** The ticket value for "no request is waiting". */
export const NO_TICKET: Ticket = -1

export interface TicketResponse<Response> {
  readonly ticket: Ticket
  readonly response: Response
}

/** The producer of a transactional batch. */
export interface BatchOrigin {
  readonly producerId: number
  readonly producerEpoch: number
  /** The version of the transaction protocol that the producer uses. It is not stored in the log. */
  readonly transactionVersion: number
  /** Whether this is the control batch that ends the transaction. */
  readonly control: boolean
}

export interface Decision<Record, Response> {
  /** The records to append, in order and as one atomic write. Empty if there is nothing to persist. */
  readonly records: ReadonlyArray<Record>
  /**
   * Whether each record is valid on its own, so that records that do not fit in one batch can be written as several, in
   * order.
   */
  readonly divisible: boolean
  /** The responses to send, in order, after the records are committed. */
  readonly responses: ReadonlyArray<TicketResponse<Response>>
}

/** Builds one decision. State machines pass it down the call stack instead of returning lists at every level. */
export class DecisionBuilder<Record, Response> implements Decision<Record, Response> {
  readonly records: Array<Record> = []
  readonly responses: Array<TicketResponse<Response>> = []
  divisible = false
  readonly now: Moment

  constructor(now: Moment) {
    this.now = now
  }

  append(record: Record): void {
    this.records.push(record)
  }

  /** Adds a response for `ticket`. `NO_TICKET` is ignored, so callers need not check whether a request is waiting. */
  respond(ticket: Ticket, response: Response): void {
    if (ticket !== NO_TICKET) this.responses.push({ ticket, response })
  }
}

/** A command that concerns every group or transactional id, divided into one decision per key. */
export interface Sweep<Record, Response> {
  /** Sweeps of the same name differ only in their subjects, so one visit can serve them all. */
  readonly name: string
  /** What the sweep is about, such as the deleted topics. */
  readonly subjects?: ReadonlyArray<string>
  /** A live view, which may repeat a key. */
  readonly keys: IterableIterator<string>
  /** Adds the records for one key, which need not exist. `isDue` selects the subjects. */
  readonly visit: (builder: DecisionBuilder<Record, Response>, key: string, isDue: (subject: string) => boolean) => void
}

/** Adds a whole sweep to one decision. */
export const sweepAtOnce = <Record, Response>(
  { keys, visit, subjects }: Sweep<Record, Response>,
  builder: DecisionBuilder<Record, Response>
): void => {
  builder.divisible = true
  const due = new Set(subjects)
  for (const key of new Set(keys)) visit(builder, key, (subject) => due.has(subject))
}

export interface CoordinatorMachine<Command, Record, Response> {
  /** Applies one committed record while the coordinator loads the log. */
  readonly load: (record: Record) => void
  /** Called when loading reaches the end of the log. The sessions of the loaded members start now. */
  readonly loaded: (now: Moment) => Decision<Record, Response>
  readonly decide: (ticket: Ticket, command: Command, now: Moment) => Decision<Record, Response>
  /**
   * Applies one committed record from this state machine's own decisions. Responses that waited for the record are sent
   * immediately.
   */
  readonly replay: (record: Record, now: Moment) => Decision<Record, Response>
  /**
   * Called if the records of `decision` were not committed. Undoes everything that depended on them and fails the
   * request with `error`. `command` is undefined if the decision came from `tick` or `loaded`.
   */
  readonly reject: (
    ticket: Ticket,
    command: Command | undefined,
    decision: Decision<Record, Response>,
    error: ErrorCode,
    now: Moment
  ) => Decision<Record, Response>
  /**
   * Returns false if the decision depends on an earlier decision that has since been rejected. The runtime then rejects
   * this decision too, instead of writing it. A state machine without this method never depends on uncommitted state.
   */
  readonly isStillValid?: (decision: Decision<Record, Response>) => boolean
  /** Returns the sweep that has the effect of `decide`, if the command concerns every key. */
  readonly sweepOf: (command: Command) => Sweep<Record, Response> | undefined
  /** Estimates the heap that the state takes. It is called after each round, when nothing is uncommitted. */
  readonly measure?: () => BytesByKind
  readonly nextDeadline: () => number | undefined
  /** Moves all deadlines by a time in which the coordinator could not take requests. Without it, that time counts. */
  readonly postpone?: (stalledMs: number) => void
  /** Handles the deadlines that have expired by `now`. */
  readonly tick: (now: Moment) => Decision<Record, Response>
}
