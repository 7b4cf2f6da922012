/**
 * Drives one group state machine as its shell would. Decisions become durable after each command, unless they are held
 * back until they commit or fail. Only `tick` advances time. The trace is a list of lines.
 */

import { type Decision, NO_TICKET, type TicketResponse } from "../../src/coordinator/Decision.ts"
import type { GroupMachine } from "../../src/group/GroupMachine.ts"
import type { GroupCommand, GroupResult } from "../../src/group/model/Commands.ts"
import type { GroupRecord } from "../../src/group/model/GroupRecord.ts"
import type { ErrorCode } from "../../src/model/ErrorCode.ts"
import type { Moment } from "../../src/model/Moment.ts"
import { momentAt } from "../model/Moments.ts"
import { showRecord, showResult } from "./Show.ts"

interface Held {
  readonly ticket: number
  readonly command: GroupCommand
  readonly decision: Decision<GroupRecord, GroupResult>
}

/** Keeps the two clocks apart, so that a trace changes if the state machine takes one for the other. */
const TIMER_LEAD_MS = 1e12

export class MachineDriver {
  machine: GroupMachine
  now = 0
  trace: Array<string> = []
  readonly log: Array<GroupRecord> = []
  readonly #make: () => GroupMachine
  readonly #learn: (name: string, response: GroupResult) => void
  readonly #tickets = new Map<number, { name: string; what: string }>()
  #lastTicket = 0
  #held: Array<Held> | undefined

  constructor(make: () => GroupMachine, learn: (name: string, response: GroupResult) => void) {
    this.#make = make
    this.#learn = learn
    this.machine = make()
  }

  get #moment(): Moment {
    return momentAt(this.now + TIMER_LEAD_MS, this.now)
  }

  ask(name: string, what: string, command: GroupCommand): void {
    const ticket = ++this.#lastTicket
    this.#tickets.set(ticket, { name, what })
    const decision = this.machine.decide(ticket, command, this.#moment)
    if (this.#held !== undefined) this.#held.push({ ticket, command, decision })
    else this.#commitDecision(decision)
    if (this.#held === undefined && this.#tickets.has(ticket)) this.trace.push(`${name} ${what} waits`)
  }

  hold(): void {
    this.#held = []
  }

  commitHeld(): void {
    const held = this.#held ?? []
    this.#held = undefined
    for (const { decision } of held) this.#commitDecision(decision)
  }

  failHeld(error: ErrorCode): void {
    const held = this.#held ?? []
    this.#held = undefined
    for (const { ticket, command, decision } of held) {
      if (decision.records.length === 0) this.#send(decision.responses)
      else this.#send(this.machine.reject(ticket, command, decision, error, this.#moment).responses)
    }
  }

  tick(ms: number): void {
    const until = this.now + ms
    for (
      let next = this.machine.nextDeadline();
      next !== undefined && next <= until + TIMER_LEAD_MS;
      next = this.machine.nextDeadline()
    ) {
      this.now = next - TIMER_LEAD_MS
      const before = this.trace.length
      this.#commitDecision(this.machine.tick(this.#moment))
      if (this.trace.length > before) this.trace.splice(before, 0, `at ${this.now}`)
    }
    this.now = until
  }

  /** Restarts the state machine from the log alone. */
  restart(): void {
    this.machine = this.#make()
    for (const record of this.log) this.machine.load(record)
    this.#commitDecision(this.machine.loaded(this.#moment))
    this.#tickets.clear()
  }

  #commitDecision(decision: Decision<GroupRecord, GroupResult>): void {
    for (const record of decision.records) {
      this.log.push(record)
      this.trace.push(`record ${showRecord(record)}`)
    }
    this.#send(decision.responses)
    for (const record of decision.records) this.#send(this.machine.replay(record, this.#moment).responses)
  }

  #send(responses: ReadonlyArray<TicketResponse<GroupResult>>): void {
    for (const { ticket, response } of responses) {
      if (ticket === NO_TICKET) throw new Error("an answer for nobody")
      const asked = this.#tickets.get(ticket)
      if (asked === undefined) throw new Error(`ticket ${ticket} got two responses`)
      this.#tickets.delete(ticket)
      this.#learn(asked.name, response)
      if (response._tag !== "Done") this.trace.push(`${asked.name} ${asked.what}: ${showResult(response)}`)
    }
  }
}
