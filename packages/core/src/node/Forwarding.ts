/**
 * Forwarding of metadata writes from any node to the leader of the metadata log. A write is sent again after each
 * leader change, until it is applied or times out.
 *
 * Each command gets an id (`Command.commandId`). A command that is resent, or was committed by a leader that failed
 * before responding, is therefore applied once and always returns the same result. The caller gets the result only once
 * this node's image includes the write, which gives read-your-writes consistency.
 *
 * The leader ignores a copy of a write that it is still committing. A slow leader would otherwise multiply its own load.
 *
 * A command that has timed out may still be applied. This module does not track the leader or interpret commands.
 */
import type { Command } from "../metadata/Command.ts"
import type { CommandResult, MetadataImage } from "../metadata/MetadataImage.ts"
import { ErrorCode } from "../model/ErrorCode.ts"
import type { ControlMessage, ForwardMessage } from "../peer/PeerMessage.ts"
import type { Member } from "../raft/Entry.ts"
import type { NodeHost } from "./NodeHost.ts"

/** Receives the result of a write. `endOffset` is the offset after the entry that applied it. */
export type WriteCallback = (errorCode: ErrorCode, result: CommandResult | null, endOffset: number) => void

/** A host that can send a write's trace context along with the write. This module only passes the context on. */
export interface ForwardingHost<Trace> extends NodeHost {
  readonly send: (to: number, message: ControlMessage, trace?: Trace) => void
}

export interface ForwardingPorts<Trace = never> {
  readonly leads: () => boolean
  readonly leader: () => Member | undefined
  /**
   * Writes on this node, which must be the leader. Fails with NOT_CONTROLLER if the command is not in the log and never
   * will be. `from` is the node that has forwarded the write, if any.
   */
  readonly writeHere: (command: Command, ended: WriteCallback, trace: Trace | undefined, from?: number) => void
  /** Calls `wake` once everything below `endOffset` is applied here. */
  readonly whenApplied: (endOffset: number, wake: () => void) => void
}

export interface ForwardingOptions {
  /** The first request id of this process. */
  readonly firstId: number
  /** The delay before retrying a write that was rejected or found no leader. */
  readonly retryMs: number
  /** How long to wait for a response before sending a write again. */
  readonly responseMs: number
  readonly writesMax: number
}

interface Write<Trace> {
  readonly id: number
  readonly command: Command
  readonly expiresMs: number
  readonly respond: WriteCallback
  readonly trace: Trace | undefined
  /** A write that its caller has given up is not sent again, or it could take effect before the caller's retry. */
  readonly isWanted: () => boolean
  /** The node that the write was last sent to, or undefined while it waits to be sent. */
  sentTo: Member | undefined
  retryMs: number
  /** Whether the leader has applied the write, so that it only waits for this node's image to catch up. */
  applied: boolean
}

const ALWAYS = (): boolean => true

/** Returns the node that gave a command this id. */
export const originOf = (commandId: string): number => Number.parseInt(commandId, 10)

export class Forwarding<Trace = never> {
  readonly #host: ForwardingHost<Trace>
  readonly #ports: ForwardingPorts<Trace>
  readonly #options: ForwardingOptions
  readonly #writes = new Map<number, Write<Trace>>()
  /** The forwarded writes whose outcome `writeHere` has not reported yet. */
  readonly #committing = new Set<string>()
  #next: number

  constructor(host: ForwardingHost<Trace>, options: ForwardingOptions, ports: ForwardingPorts<Trace>) {
    this.#host = host
    this.#options = options
    this.#ports = ports
    this.#next = options.firstId
  }

  /** The number of writes in flight. */
  get pending(): number {
    return this.#writes.size
  }

  /** Whether the oldest write in flight only waits for this node's image to catch up. */
  get isCatchingUp(): boolean {
    return this.#writes.values().next().value?.applied === true
  }

  write(command: Command, expiresMs: number, respond: WriteCallback, trace?: Trace, isWanted = ALWAYS): void {
    if (this.#writes.size >= this.#options.writesMax) return respond(ErrorCode.THROTTLING_QUOTA_EXCEEDED, null, -1)
    const id = this.#next++
    const commandId = command.commandId ?? `${this.#host.node}.${this.#host.incarnation}.${id}`
    const state = { sentTo: undefined, retryMs: Number.POSITIVE_INFINITY, applied: false }
    const write: Write<Trace> = {
      id,
      command: { ...command, commandId },
      expiresMs,
      respond,
      trace,
      isWanted,
      ...state
    }
    this.#writes.set(id, write)
    this.#send(write)
  }

  #send(write: Write<Trace>): void {
    if (!write.isWanted()) return this.#complete(write, ErrorCode.REQUEST_TIMED_OUT, null, -1)
    const { retryMs, responseMs } = this.#options
    const leader = this.#ports.leader()
    write.sentTo = leader
    write.retryMs = this.#host.nowMs() + (leader === undefined ? retryMs : responseMs)
    if (this.#ports.leads()) {
      // No retry timer is needed for a write to this node's own log, because its outcome is always reported.
      write.retryMs = Number.POSITIVE_INFINITY
      this.#ports.writeHere(write.command, (...outcome) => this.#onResult(write.id, ...outcome), write.trace)
    } else if (leader !== undefined) {
      this.#host.cover("write forwarded")
      const { id, command, trace } = write
      const condition = "decidedAt" in command ? { decidedAt: command.decidedAt } : {}
      this.#host.send(leader.node, { _tag: "ForwardWrite", id, command, ...condition }, trace)
    }
  }

  receive(from: number, message: ForwardMessage, trace?: Trace): void {
    if (message._tag === "ForwardAnswer") {
      return this.#onResult(message.id, message.errorCode, message.result, message.endOffset)
    }
    const { id, decidedAt } = message
    const respond: WriteCallback = (errorCode, result, endOffset) => {
      if (decidedAt !== undefined && result?._tag === "Applied") return
      this.#host.send(from, { _tag: "ForwardAnswer", id, errorCode, result, endOffset })
    }
    const command = decidedAt === undefined ? message.command : { ...message.command, decidedAt }
    if (!this.#ports.leads()) return respond(ErrorCode.NOT_CONTROLLER, null, -1)
    const key = `${from} ${id} ${command.commandId}`
    if (this.#committing.has(key)) return
    this.#committing.add(key)
    const ended: WriteCallback = (...outcome) => {
      this.#committing.delete(key)
      respond(...outcome)
    }
    this.#ports.writeHere(command, ended, trace, from)
  }

  /** Completes the applied writes that have a `decidedAt`. The leader responds to such a write only if it fails. */
  applied(image: MetadataImage): void {
    for (const write of this.#writes.values()) {
      const found = "decidedAt" in write.command ? image.appliedCommand(write.command.commandId!) : undefined
      if (found !== undefined) this.#complete(write, ErrorCode.NONE, found.result, found.endOffset)
    }
  }

  #onResult(id: number, errorCode: ErrorCode, result: CommandResult | null, endOffset: number): void {
    const write = this.#writes.get(id)
    if (write === undefined || write.applied) return
    if (errorCode === ErrorCode.NOT_CONTROLLER || errorCode === ErrorCode.REQUEST_TIMED_OUT) {
      this.#host.cover("write tried again")
      write.sentTo = undefined
      write.retryMs = this.#host.nowMs() + this.#options.retryMs
      return
    }
    // Complete a rejected registration without waiting for the local image. The node gets no more metadata, so it would
    // wait forever.
    const isRejectedRegistration = write.command._tag === "RegisterNode" && result?._tag === "Rejected"
    if (errorCode !== ErrorCode.NONE || isRejectedRegistration)
      return this.#complete(write, errorCode, result, endOffset)
    write.applied = true
    write.retryMs = Number.POSITIVE_INFINITY
    this.#ports.whenApplied(endOffset, () => this.#complete(write, errorCode, result, endOffset))
  }

  #complete(write: Write<Trace>, errorCode: ErrorCode, result: CommandResult | null, endOffset: number): void {
    if (this.#writes.delete(write.id)) write.respond(errorCode, result, endOffset)
  }

  /** Resends the in-flight writes that were not sent to the new leader. */
  leaderChanged(): void {
    const leader = this.#ports.leader()
    if (leader === undefined) return
    for (const write of [...this.#writes.values()]) {
      const isLocal = write.retryMs === Number.POSITIVE_INFINITY
      if (!isLocal && !write.applied && write.sentTo?.node !== leader.node) this.#send(write)
    }
  }

  /** Completes all writes in flight with an error. They may still be applied. */
  failAll(errorCode: ErrorCode): void {
    for (const write of [...this.#writes.values()]) this.#complete(write, errorCode, null, -1)
  }

  tick(): void {
    const nowMs = this.#host.nowMs()
    for (const write of [...this.#writes.values()]) {
      if (write.expiresMs <= nowMs) this.#complete(write, ErrorCode.REQUEST_TIMED_OUT, null, -1)
      else if (write.retryMs <= nowMs) this.#send(write)
    }
  }

  nextDeadline(): number {
    let next = Number.POSITIVE_INFINITY
    for (const { expiresMs, retryMs } of this.#writes.values()) next = Math.min(next, expiresMs, retryMs)
    return next
  }
}
