/**
 * The actor "metadata store": the metadata state machine. It passes proposals to the Raft actor or forwards them to the
 * leader, applies the committed entries to the image, and responds. Its fiber runs as soon as a message arrives, so
 * the image is current before the Raft actor continues.
 *
 * **Committed entries** do not wait in the mailbox, which may reject a message. They stay in the state until they are
 * applied, and every round applies them.
 *
 * **A full mailbox** drops the messages of peers, as a broken connection does. It rejects proposals as `busy` and
 * reports reads as unconfirmed. The log's other output is handled at once, as signals.
 *
 * **Defect policy:** the image is immutable, so a defect cannot leave it half changed. The actor fails the waiting
 * proposals, whose commands may still be committed, and the waiting reads. It then restarts with the first entry that
 * it has not applied, and never skips an entry. The fourth defect within a minute stops the node.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import type { CommandResult } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { Cause, Deferred, Effect, Queue } from "effect"
import type { Actor, Behavior, Recipient, Rejection, Spawn } from "../actor/Actor.ts"
import { atMost } from "../actor/Supervisor.ts"
import { monotonicMicros } from "../io/process/EventLoopTick.ts"
import type { MetadataChange } from "../observe/MetadataHistory.ts"
import type { Holder } from "../observe/RequestStages.ts"
import { currentParent } from "../observe/Spans.ts"
import { Forwarder, type StoreHost } from "./Forwarder.ts"
import type { LogOutput } from "./LogOutlet.ts"
import type { MetadataLog } from "./MetadataLog.ts"
import {
  busy,
  type MetadataError,
  type OnOutcome,
  outcomeUnknown,
  type State,
  stoppedError,
  timedOut
} from "./MetadataState.ts"
import type { LeaderChanged, Reply, Request, StoreMessage } from "./StoreMessage.ts"

const CAPACITY = 32_768
const RESTARTS_PER_MINUTE_MAX = 3

interface StoreParts {
  readonly state: State
  readonly log: MetadataLog["Service"]
  readonly host: StoreHost | undefined
  readonly snapshotDue: Queue.Enqueue<void>
  readonly spawn: Spawn
}

const replyTo =
  (reply: Reply): OnOutcome =>
  (outcome) =>
    Deferred.doneUnsafe(reply, Effect.fromResult(outcome))

export class StoreActor implements Behavior<StoreMessage, StoreMessage> {
  readonly name = "metadata store"
  readonly part = "metadata"
  readonly capacity = CAPACITY
  readonly wake = "now"
  readonly restart = atMost(RESTARTS_PER_MINUTE_MAX)
  /** Causes a round, which applies what the last run has left. */
  readonly start = Effect.sync(() => this.actor.tell({ _tag: "Apply" }))
  readonly actor: Actor<StoreMessage, StoreMessage>
  /** Completes with the reason when the store has failed for good. */
  readonly failure = Deferred.makeUnsafe<string>()
  /** Names the actor that this node's proposals are waiting in. */
  readonly holder: Holder
  readonly leaderWatchers = new Set<Recipient<LeaderChanged>>()
  readonly #parts: StoreParts
  readonly #forwarder: Forwarder | undefined
  readonly #snapshotBytes: number
  /** The tickets of the `Propose` messages in progress. */
  readonly #tickets = new Map<Reply, number>()

  constructor(parts: StoreParts) {
    const { state, log, host, spawn } = parts
    this.#parts = parts
    this.#snapshotBytes = state.brokerConfig().integer("metadata.log.max.record.bytes.between.snapshots")
    this.actor = spawn(this)
    this.#forwarder = host && log.shared && new Forwarder(host, log.shared, state, this.actor)
    const isInLog = () => state.proposals > 0 && state.unapplied === 0
    const { name } = this
    this.holder = {
      get name() {
        return isInLog() ? "raft" : name
      },
      waitsFor: () => this.waitsFor()
    }
    log.attach({ tell: (output) => this.#fromLog(output) })
    this.actor.tell({ _tag: "Apply" })
  }

  #fromLog(output: LogOutput): void {
    if (output._tag === "Failed") return this.#fail(output.reason)
    if (output._tag !== "Committed" && output._tag !== "Restored") return this.actor.tell(output)
    this.#parts.state.keep(output._tag === "Committed" ? output.entries : [output.snapshot])
    this.actor.tell({ _tag: "Apply" })
  }

  /** Appends a command to this node's log, and waits until it is applied. */
  propose(command: Command, timeoutMs: number, change: MetadataChange): Effect.Effect<CommandResult, MetadataError> {
    return Effect.flatMap(currentParent, (parent) => {
      const reply: Reply = Deferred.makeUnsafe()
      this.actor.tell({ _tag: "Propose", command, parent, change, reply })
      return Deferred.await(reply).pipe(
        Effect.timeoutOrElse({ duration: timeoutMs, orElse: () => Effect.fail(timedOut(timeoutMs)) }),
        Effect.ensuring(Effect.sync(() => Deferred.isDoneUnsafe(reply) || this.actor.tell({ _tag: "Withdraw", reply })))
      )
    })
  }

  receive(message: StoreMessage): undefined {
    this.#handle(message)
  }

  onSignal(message: StoreMessage): void {
    this.#handle(message)
  }

  #handle(message: StoreMessage): void {
    const { state } = this.#parts
    switch (message._tag) {
      case "Propose":
        return this.#propose(message)
      case "Withdraw": {
        const ticket = this.#tickets.get(message.reply)
        return ticket === undefined ? undefined : state.abandon(ticket, outcomeUnknown())
      }
      case "ChangeMembership":
        return state.changeMembership(message.change, replyTo(message.reply))
      case "Apply":
        return
      case "Rejected":
        return state.rejected(message.ticket, message.reason)
      case "Persisted":
        return state.respondEarly(message.ticket)
      case "Lost":
        return state.failLostProposals(message.fates)
      case "LeaderChanged":
        state.memory.forgetReports()
        for (const watcher of this.leaderWatchers) watcher.tell(message)
        return this.#forwarder?.receive(message)
      default:
        assert(this.#forwarder !== undefined, "only a node with peers forwards writes and confirms reads")
        return this.#forwarder.receive(message)
    }
  }

  #propose({ command, parent, change, reply }: Request): void {
    const ticket = this.#parts.state.propose(command, "quorum", { parent, change }, (outcome) => {
      this.#tickets.delete(reply)
      Deferred.doneUnsafe(reply, Effect.fromResult(outcome))
    })
    if (ticket !== undefined && !Deferred.isDoneUnsafe(reply)) this.#tickets.set(reply, ticket)
  }

  afterRound(): Effect.Effect<unknown> | undefined {
    const { state, log, snapshotDue } = this.#parts
    const problems = [
      ...(state.unapplied > 0 ? state.applyCommitted() : []),
      ...(this.#forwarder?.problems.splice(0) ?? [])
    ]
    this.#forwarder?.afterRound()
    if (log.bytesSinceSnapshot() > this.#snapshotBytes || log.shared?.snapshotWanted())
      Queue.offerUnsafe(snapshotDue, undefined)
    return problems.length === 0 ? undefined : Effect.forEach(problems, (problem) => Effect.logError(problem))
  }

  reject(message: StoreMessage, reason: Rejection): void {
    switch (message._tag) {
      case "Propose":
      case "Write":
      case "ChangeMembership":
        return void Deferred.doneUnsafe(message.reply, Effect.fail(this.#errorOf(reason)))
      case "Read":
        return void Deferred.doneUnsafe(message.reply, Effect.succeed(false))
      // The next round applies the entries and sets the alarm again, and the peer resends its message.
      case "Apply":
      case "Tick":
      case "Forward":
        return
      default:
        if (reason === "full") this.actor.signal(message)
    }
  }

  #errorOf(reason: Rejection): MetadataError {
    if (reason === "stopped") return this.#parts.state.stopped ?? stoppedError("the metadata store has stopped")
    return reason === "full" ? busy() : outcomeUnknown()
  }

  /** Fails all waiters, because the lost input may have been the outcome that one of them was waiting for. */
  onDefect(): void {
    this.#forwarder?.failAll()
    this.#parts.state.abandonAll(outcomeUnknown())
    for (const watcher of this.leaderWatchers) watcher.tell({ _tag: "LeaderChanged" })
  }

  onGiveUp(cause: Cause.Cause<unknown>): Effect.Effect<void> {
    return Effect.sync(() => this.#fail(`applying the metadata log failed: ${Cause.pretty(cause)}`))
  }

  #fail(reason: string): void {
    if (this.#parts.state.stopped !== undefined) return
    this.stop(reason)
    Deferred.doneUnsafe(this.failure, Effect.succeed(reason))
  }

  /** Fails all waiting and later proposals. */
  stop(reason: string): void {
    this.#parts.state.stop(reason)
    this.#forwarder?.failAll()
  }

  waitsFor(): string | undefined {
    const { state, log } = this.#parts
    if (state.unapplied > 0) return `metadata offset ${state.image.offset} is committed but not applied`
    return state.proposals > 0 ? log.waitsFor() : this.#forwarder?.waitsFor()
  }

  waitingMicros(): number | undefined {
    const sinceMicros = this.#parts.state.oldestMicros ?? this.#forwarder?.oldestMicros
    return sinceMicros === undefined ? undefined : monotonicMicros() - sinceMicros
  }
}
