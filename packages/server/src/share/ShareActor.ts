/**
 * The actor of one share group on this node. It runs the group's `ShareLeader`, and does that state machine's I/O on
 * short-lived fibers, whose results come back as signals. It stops when the group has nothing left on this node.
 *
 * **After a defect**, the actor fails its requests and stops. The members open new sessions, which start a new actor
 * from the committed state.
 */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { printable, shortened } from "@chronik-effect/core/base/Printable.ts"
import { conditionOf } from "@chronik-effect/core/conditions/Conditions.ts"
import type { NodeReason } from "@chronik-effect/core/conditions/NodeConditions.ts"
import { type ShareGroupSettings, shareGroupSettings } from "@chronik-effect/core/config/ShareGroupSettings.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { LedPartition } from "@chronik-effect/core/share/LedPartition.ts"
import { ShareLeader } from "@chronik-effect/core/share/ShareLeader.ts"
import { failedResult, type ShareRequest, type ShareResult } from "@chronik-effect/core/share/ShareRequest.ts"
import type { ShareWork, WorkResult } from "@chronik-effect/core/share/ShareWork.ts"
import { Cause, Deferred, Effect, Exit } from "effect"
import type { Actor } from "../actor/Actor.ts"
import { Alarm } from "../actor/Alarm.ts"
import { writeDeadLetters } from "./DeadLetters.ts"
import { PartitionLog } from "./PartitionLog.ts"
import type { ShareServices } from "./ShareServices.ts"
import { claimStates, writeStates } from "./StateCalls.ts"

type Reply = Deferred.Deferred<ShareResult>

type Message =
  | { readonly _tag: "Request"; readonly request: ShareRequest; readonly reply: Reply }
  | { readonly _tag: "AgeLocks"; readonly ms: number; readonly reply: Reply }
  | { readonly _tag: "RefundAttempts"; readonly reply: Reply }
  | { readonly _tag: "Wake" }

const MAILBOX_MAX = 16_384

const DONE: ShareResult = { error: undefined, lockDurationMs: 0, partitions: [] }
const SESSION_LOST = failedResult({
  errorCode: ErrorCode.SHARE_SESSION_NOT_FOUND,
  message: "The broker could not continue the share session. Open a new one."
})

const WAITS: Readonly<Record<ShareWork<PartitionLog>["_tag"], string>> = {
  Claim: "the coordinator has not returned the delivery state",
  Write: "the coordinator has not committed the delivery state",
  DeadLetters: "dead letters are being written"
}

export class ShareActor {
  readonly leader: ShareLeader<PartitionLog>
  readonly #groupId: string
  readonly #services: ShareServices
  readonly #onStop: () => void
  readonly #actor: Actor<Message, Exit.Exit<WorkResult<PartitionLog>>>
  readonly #alarm: Alarm
  readonly #waiting = new Set<Reply>()
  /** Completing a reply resumes its caller at once, so replies wait here until the state machine is at rest. */
  readonly #outbox: Array<readonly [Reply, ShareResult]> = []
  #settings: ShareGroupSettings
  #isWaking = false
  /** Why the last write of a partition's dead letters has failed. */
  readonly #blocked = new WeakMap<LedPartition<PartitionLog>, NodeReason>()

  constructor(groupId: string, services: ShareServices, onStop: () => void) {
    const { metadata, partitions, statistics, hasPeers, isEmbedded } = services
    const sessionsMax = metadata.brokerConfig().integer("group.share.max.share.sessions")
    this.#groupId = groupId
    this.#services = services
    this.#onStop = onStop
    this.#settings = this.#currentSettings()
    this.#alarm = new Alarm(services.deadlines, services.now, this.wake)
    this.leader = new ShareLeader({
      settings: () => this.#settings,
      sessionsMax,
      admit: services.admit,
      hasPeers,
      isEmbedded,
      isStopping: () => services.isStopping,
      statistics,
      roomBytes: () => services.memory.roomFor(this),
      onDeleted: ({ log, partition }, count) =>
        services.fork(services.warnOfDeletion(groupId, log.topic, partition, count)),
      openLog: ({ topicId, partition }) => {
        const found = partitions.servingById(topicId, partition)
        return typeof found === "number" ? found : found.closedWith || new PartitionLog(found, services, this.wake)
      }
    })
    this.#actor = services.spawn({
      name: `share group ${printable(shortened(groupId))}`,
      part: "share groups",
      capacity: MAILBOX_MAX,
      wake: "afterCallback",
      restart: "never",
      receive: (message) => void this.#receive(message),
      afterRound: () => void this.#advance(),
      onSignal: (exit) => {
        if (Exit.isFailure(exit)) throw Cause.squash(exit.cause)
        this.leader.completed(exit.value, services.now())
        this.#advance()
      },
      reject: (message) => {
        // With a full mailbox, a round follows anyway.
        if (message._tag === "Wake") this.#isWaking = false
        else Deferred.doneUnsafe(message.reply, Exit.succeed(SESSION_LOST))
      },
      onDefect: () => this.stop(),
      waitsFor: () => [...this.leader.workInProgress].map((tag) => WAITS[tag]).join(", and ") || undefined
    })
  }

  request(request: ShareRequest): Effect.Effect<ShareResult> {
    return this.#actor.ask((reply) => ({ _tag: "Request", request, reply }))
  }

  ageLocks(ms: number): Effect.Effect<unknown> {
    return this.#actor.ask<ShareResult>((reply) => ({ _tag: "AgeLocks", ms, reply }))
  }

  refundAttempts(): Effect.Effect<unknown> {
    return this.#actor.ask<ShareResult>((reply) => ({ _tag: "RefundAttempts", reply }))
  }

  /** Makes the actor look at its connections, logs and deadlines. */
  readonly wake = (): void => {
    if (this.#isWaking) return
    this.#isWaking = true
    this.#actor.tell({ _tag: "Wake" })
  }

  /** Returns why dead letters are waiting, if the last attempt to write them has failed. */
  condition(): NodeReason | undefined {
    for (const led of this.leader.partitions.values()) {
      if (this.#blocked.has(led) && (led.records?.deadLetters.size ?? 0) > 0) return this.#blocked.get(led)
    }
    return undefined
  }

  /** Returns the partitions that have stopped, if the group's coordinator is out of reach. */
  stoppage(): NodeReason | undefined {
    const outage = this.#services.outageOf(this.#groupId)
    if (outage === undefined || this.leader.partitions.size === 0) return undefined
    const partitions = Array.from(
      this.leader.partitions.values(),
      ({ log, partition }) => `${log.topic}-${partition}`
    ).sort()
    return { _tag: "share-coordinator-unreachable", group: this.#groupId, coordinator: outage.coordinator, partitions }
  }

  settingsChanged(): void {
    this.#settings = this.#currentSettings()
    this.wake()
  }

  stop(): void {
    this.#onStop()
    this.#alarm.stop()
    this.leader.close()
    this.#services.memory.setHeld(this, 0)
    this.#actor.stop()
    for (const reply of this.#waiting) Deferred.doneUnsafe(reply, Exit.succeed(SESSION_LOST))
  }

  #currentSettings(): ShareGroupSettings {
    const { metadata } = this.#services
    return shareGroupSettings(metadata.image().groupConfig(this.#groupId), metadata.brokerConfig())
  }

  #receive(message: Message): void {
    if (message._tag === "Wake") {
      this.#isWaking = false
      return
    }
    const now = this.#services.now()
    const respond = (result: ShareResult): void => void this.#outbox.push([message.reply, result])
    this.#waiting.add(message.reply)
    if (message._tag === "Request") this.leader.request(message.request, now, respond)
    else if (message._tag === "RefundAttempts") this.leader.refundAttempts(() => respond(DONE))
    else this.leader.ageLocks(message.ms, now, () => respond(DONE))
  }

  #advance(): void {
    const { fork, now } = this.#services
    for (const work of this.leader.advance(now()))
      fork(Effect.map(Effect.exit(this.#perform(work)), (exit) => this.#actor.signal(exit)))
    this.#services.memory.setHeld(this, this.leader.heldBytes)
    this.#alarm.set(this.leader.nextDeadline)
    for (const [reply, result] of this.#outbox.splice(0)) {
      const wasWaiting = this.#waiting.delete(reply)
      assert(wasWaiting, "a share request must get exactly one response")
      Deferred.doneUnsafe(reply, Exit.succeed(result))
    }
    if (!this.leader.isUnused || this.#actor.depth > 0) return
    assert(this.#waiting.size === 0, "an unused share group must have responded to every request")
    assert(this.leader.heldBytes === 0, "an unused share group must hold no records")
    this.stop()
  }

  #perform(work: ShareWork<PartitionLog>): Effect.Effect<WorkResult<PartitionLog>> {
    const [services, groupId, settings] = [this.#services, this.#groupId, this.#settings]
    switch (work._tag) {
      case "Claim":
        return Effect.map(claimStates(services, groupId, settings, work.partitions), (claims) => ({
          ...work,
          claims,
          outage: services.outageOf(groupId)
        }))
      case "Write":
        return Effect.map(writeStates(services, groupId, work.states), (errorCodes) => ({
          ...work,
          errorCodes,
          outage: services.outageOf(groupId)
        }))
      case "DeadLetters":
        return writeDeadLetters(services, groupId, settings, work).pipe(
          Effect.tap(() => Effect.sync(() => this.#blocked.delete(work.led))),
          Effect.catch(({ message }) => Effect.as(this.#block(work.led, settings.deadLetterTopic!, message), 0)),
          Effect.map((count) => ({ ...work, count }))
        )
    }
  }

  #block(led: LedPartition<PartitionLog>, topic: string, cause: string): Effect.Effect<void> {
    const isNew = this.condition() === undefined
    const reason: NodeReason = { _tag: "dead-letters-blocked", group: this.#groupId, topic, cause }
    this.#blocked.set(led, reason)
    return isNew ? Effect.logWarning(conditionOf(reason).message) : Effect.void
  }
}
