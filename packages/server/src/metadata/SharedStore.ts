/**
 * The cluster side of the metadata store. It forwards writes to the leader of the log, and gets the commit index from
 * the leader for reads that must see every committed change.
 *
 * This module does the I/O for `core/node/Forwarding`. It owns no part of the metadata image (this node's view of the
 * cluster metadata).
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import { acksOf, type MetadataAcks } from "@chronik-effect/core/metadata/Acknowledgement.ts"
import { checkAdmission } from "@chronik-effect/core/metadata/Admission.ts"
import type { Command } from "@chronik-effect/core/metadata/Command.ts"
import { encodeCommand } from "@chronik-effect/core/metadata/CommandCodec.ts"
import { firstIdOf } from "@chronik-effect/core/metadata/Incarnation.ts"
import type { CommandResult } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Forwarding, type WriteCallback } from "@chronik-effect/core/node/Forwarding.ts"
import type { NodeHost } from "@chronik-effect/core/node/NodeHost.ts"
import type { ForwardMessage } from "@chronik-effect/core/peer/PeerMessage.ts"
import type { ChangeOutcome, MembershipChange } from "@chronik-effect/core/raft/Raft.ts"
import type { ReadOutcome } from "@chronik-effect/core/raft/Ready.ts"
import { Effect, Exit, Queue } from "effect"
import type { Alarm } from "../actor/Alarm.ts"
import type { SharedLog } from "./MetadataLog.ts"
import { type Event, MetadataError, type State, timedOut, type Waiter } from "./MetadataState.ts"
import { ReadBarrier } from "./ReadBarrier.ts"

/** This node's identity, clock and messaging, with a way to create alarms. */
export interface StoreHost extends NodeHost {
  readonly alarm: (ring: () => void) => Alarm
}

export interface SharedStore {
  readonly log: SharedLog
  readonly receive: (from: number, message: ForwardMessage) => void
  /** Proposes a command directly on this node, which must lead the log. The controller uses this. */
  readonly proposeHere: (command: Command, ended: WriteCallback) => void
  readonly propose: (command: Command, timeoutMs: number) => Effect.Effect<CommandResult, MetadataError>
  /** Like `propose`, but with a callback instead of a fiber. */
  readonly write: (command: Command, timeoutMs: number, respond: WriteCallback) => void
  /** Proposes a change of the log's membership. `ended` is called only if the outcome is `proposed`. */
  readonly changeMembership: (change: MembershipChange, ended: (committed: boolean) => void) => ChangeOutcome
  /**
   * Waits until the image includes everything that was committed before the call (ReadIndex). Returns false if that
   * could not be confirmed in time. Concurrent callers share one request.
   */
  readonly awaitCurrent: (timeoutMs: number) => Effect.Effect<boolean>
  /** Sets the single listener that is called when the log's leader changes or entries are applied. */
  readonly onChange: (listener: () => void) => void
  readonly reads: (reads: ReadonlyArray<ReadOutcome>) => void
  readonly leaderChanged: () => void
  readonly stop: () => void
}

const RETRY_MS = 25
const RESPONSE_MS = 400
const WRITES_MAX = 16_384

const codeOf = (error: MetadataError): ErrorCode => {
  switch (error.reason) {
    case "not-leader":
    case "stopped":
      return ErrorCode.NOT_CONTROLLER
    case "too-large":
      return ErrorCode.POLICY_VIOLATION
    case "timeout":
      return ErrorCode.REQUEST_TIMED_OUT
    case "busy":
      return ErrorCode.THROTTLING_QUOTA_EXCEEDED
  }
}

const failureOf = (errorCode: ErrorCode, timeoutMs: number): MetadataError => {
  if (errorCode === ErrorCode.REQUEST_TIMED_OUT) return timedOut(timeoutMs)
  if (errorCode === ErrorCode.POLICY_VIOLATION) {
    return new MetadataError({
      reason: "too-large",
      message: "The change is too large for one metadata log entry. Split it."
    })
  }
  return new MetadataError({ reason: "busy", message: "Too many metadata changes are waiting. Try again later." })
}

/** Returns a function that proposes on this node and reports the result through a callback. */
const proposerOf =
  (state: State, mailbox: Queue.Enqueue<Event>, policy: MetadataAcks): SharedStore["proposeHere"] =>
  (command, ended) => {
    const rejected = state.rejection()
    if (rejected !== undefined) return ended(codeOf(rejected), null, -1)
    const end: Waiter["end"] = (exit, endOffset) => {
      if (Exit.isSuccess(exit)) return ended(ErrorCode.NONE, exit.value, endOffset)
      const error = exit.cause.reasons.find((reason) => reason._tag === "Fail")
      ended(error === undefined ? ErrorCode.REQUEST_TIMED_OUT : codeOf(error.error), null, -1)
    }
    const waiter = state.register(encodeCommand(command), end, acksOf(command, policy))
    Queue.offerUnsafe(mailbox, { _tag: "Propose", waiter })
  }

/**
 * Wraps `propose` in the admission check, which can reject a command before it enters the log. A rejection carries this
 * node's image offset, so that the caller can catch up to that offset before it validates its request again.
 */
const withAdmissionCheck =
  (state: State, log: SharedLog, propose: SharedStore["proposeHere"]): SharedStore["proposeHere"] =>
  (command, ended) => {
    const { image } = state
    const rejection = checkAdmission(image, command)
    if (rejection === undefined) return propose(command, ended)
    // Reject the command only if this leader has applied everything from earlier terms. A new leader may not know about
    // an existing node yet.
    if (log.leadsAndCommittedBelow(image.offset)) ended(ErrorCode.NONE, rejection, image.offset)
    else ended(ErrorCode.NOT_CONTROLLER, null, -1)
  }

export const makeShared = (
  host: StoreHost,
  log: SharedLog,
  state: State,
  mailbox: Queue.Enqueue<Event>
): SharedStore => {
  const policy = state.brokerConfig().text("metadata.acks") === "leader" ? "leader" : "quorum"
  const alarm = host.alarm(() => {
    forwarding.tick()
    alarm.set(forwarding.nextDeadline())
  })
  const whenApplied = (endOffset: number, wake: () => void) => state.whenReached(endOffset, wake)
  const forwarding = new Forwarding(
    host,
    { firstId: firstIdOf(host.incarnation), retryMs: RETRY_MS, responseMs: RESPONSE_MS, writesMax: WRITES_MAX },
    {
      leads: log.leads,
      leader: log.leader,
      writeHere: withAdmissionCheck(state, log, proposerOf(state, mailbox, policy)),
      whenApplied
    }
  )
  const write = (command: Command, timeoutMs: number, respond: WriteCallback): void => {
    forwarding.write(command, host.nowMs() + timeoutMs, respond)
    alarm.set(forwarding.nextDeadline())
  }
  const barrier = new ReadBarrier({ nowMs: host.nowMs, alarm: host.alarm, readIndex: log.readIndex, whenApplied })
  let changed = (): void => {}
  state.applied = () => changed()
  return {
    log,
    receive: (from, message) => {
      forwarding.receive(from, message)
      alarm.set(forwarding.nextDeadline())
    },
    proposeHere: proposerOf(state, mailbox, "quorum"),
    write,
    propose: (command, timeoutMs) =>
      Effect.callback((resume) =>
        write(command, timeoutMs, (errorCode, result) => {
          if (errorCode !== ErrorCode.NONE) return resume(Effect.fail(failureOf(errorCode, timeoutMs)))
          assert(result !== null, "an applied command must have a result")
          resume(Effect.succeed(result))
        })
      ),
    changeMembership: (change, ended) => {
      const waiter = state.register(new Uint8Array(0), (exit) => ended(Exit.isSuccess(exit)))
      const outcome = log.changeMembership(waiter.ticket, change)
      if (outcome !== "proposed") state.unregister(waiter)
      return outcome
    },
    awaitCurrent: (timeoutMs) =>
      Effect.callback((resume) => barrier.wait(timeoutMs, (isCurrent) => resume(Effect.succeed(isCurrent)))),
    onChange: (listener) => {
      changed = listener
    },
    reads: (outcomes) => barrier.receive(outcomes),
    leaderChanged: () => {
      barrier.leaderChanged()
      forwarding.leaderChanged()
      alarm.set(forwarding.nextDeadline())
      changed()
    },
    stop: () => {
      alarm.stop()
      barrier.stop()
    }
  }
}
