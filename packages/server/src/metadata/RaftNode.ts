/**
 * The actor "raft": the only owner of the metadata log's Raft state machine. Like etcd/raft's `node.go`, it is one loop
 * with typed inputs. A round gives the state machine all messages from one callback, and then carries out its output
 * (`RaftShell.ready`). The actor never blocks. A child fiber waits for WAL space or saves the leader's snapshot, and
 * reports back with a message.
 *
 * **Order:** a tick is a message like any other, so it never overtakes a peer's message that arrived before it. Peer
 * messages own their bytes. Other code may read the state machine, and sees it as of the last round.
 *
 * **Formats:** a write with a newer format waits until `node.json` has that format. If this release does not support the
 * format, the node stops without storing the write.
 *
 * **A full mailbox** drops peer messages, as a broken connection does, and drops ticks, which the next round schedules
 * again. It rejects proposals, reads and leadership transfers. All other messages are handled at once, as signals.
 *
 * **Defect policy:** a defect stops the node, because the state machine's output cannot be trusted afterward. The actor
 * sends, writes and commits nothing more, and the metadata store fails every waiting proposal. A failure of the WAL has
 * the same effect.
 */

import { assert } from "@chronik-effect/core/base/Assert.ts"
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { MetadataAcks } from "@chronik-effect/core/metadata/Acknowledgement.ts"
import type { Member, Snapshot } from "@chronik-effect/core/raft/Entry.ts"
import type { Message } from "@chronik-effect/core/raft/Message.ts"
import {
  type ChangeOutcome,
  type MembershipChange,
  Raft,
  type TransferOutcome
} from "@chronik-effect/core/raft/Raft.ts"
import type { RaftOptions } from "@chronik-effect/core/raft/RaftOptions.ts"
import { reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import { Cause, Deferred, Effect, Random } from "effect"
import { Actor, type Behavior, type Rejection, type Spawn } from "../actor/Actor.ts"
import { Alarm } from "../actor/Alarm.ts"
import { ClusterTiming } from "../actor/ClusterTiming.ts"
import type { Deadlines } from "../actor/Deadlines.ts"
import type { DiskError } from "../io/disk/Disk.ts"
import { afterNextPoll, monotonicMicros } from "../io/process/EventLoopTick.ts"
import { loopWatch } from "../observe/LoopWatch.ts"
import type { MetadataChange, MetadataHistory } from "../observe/MetadataHistory.ts"
import { FlightRecorder } from "../observe/Recorder.ts"
import { makeSpans, type Spans } from "../observe/Spans.ts"
import type { DirectoryFormat, FormatUnsupported } from "../storage/directory/DirectoryFormat.ts"
import { retryDuringShortage } from "../storage/directory/Shortage.ts"
import { Wal, type WalFailed } from "../storage/wal/Wal.ts"
import { Abstention } from "./Abstention.ts"
import { formatOfLog } from "./FormatOfLog.ts"
import { Outlet, storedOf } from "./LogOutlet.ts"
import { ENTRY_HEADER_BYTES } from "./RaftRecords.ts"
import type { RecoveredLog } from "./RaftRecovery.ts"
import { MetadataUnreadable } from "./RaftRecovery.ts"
import { describeWait, RaftReport } from "./RaftReport.ts"
import { type KeptVote, RaftShell, type ShellPorts } from "./RaftShell.ts"
import type { SnapshotFiles, StoredSnapshot } from "./SnapshotFile.ts"

/** The log's connection to its other members. */
export interface LogNetwork {
  readonly send: (message: Message) => void
  readonly options?: Partial<RaftOptions>
  /** The arguments of `Raft.heard`, which change while the node runs. */
  readonly liveness?: { readonly heardMs: ReadonlyMap<number, number>; readonly extension: { readonly ms: number } }
}

/** A check that depends on the state of the log, and therefore runs right before the state machine gets the message. */
export interface MessageCheck {
  readonly admits: (message: Message) => boolean
}

interface Proposal {
  readonly _tag: "Propose"
  readonly payload: Uint8Array
  readonly ticket: number
  readonly acks: MetadataAcks
  readonly change: MetadataChange
}

export type RaftMessage =
  | { readonly _tag: "Step"; readonly message: Message; readonly check: MessageCheck | undefined }
  | { readonly _tag: "Tick" }
  | { readonly _tag: "Campaign" }
  | { readonly _tag: "Disconnected"; readonly node: number }
  | Proposal
  | { readonly _tag: "Withdraw"; readonly ticket: number }
  | { readonly _tag: "ChangeMembership"; readonly ticket: number; readonly change: MembershipChange }
  | { readonly _tag: "ReadIndex"; readonly ticket: number }
  | { readonly _tag: "TransferLeadership"; readonly to: Member; readonly reply: Deferred.Deferred<TransferOutcome> }
  | { readonly _tag: "Durable" }
  | { readonly _tag: "SpaceAvailable" }
  | { readonly _tag: "FormatRaised" }
  | { readonly _tag: "ResumeApplying" }
  | { readonly _tag: "SnapshotSaved"; readonly snapshot: StoredSnapshot }
  | { readonly _tag: "LeaderSnapshotSaved"; readonly snapshot: StoredSnapshot }
  | { readonly _tag: "KeepVote"; readonly address: number; readonly reply: Deferred.Deferred<KeptVote, WalFailed> }

export type RaftSignal =
  /** The vote must be copied before other records fill the segment that starts at `address`. */
  | { readonly _tag: "Sealed"; readonly address: number }
  | { readonly _tag: "Failed"; readonly error: { readonly message: string } }

/** Twice the number of proposals that the metadata store allows in flight. */
const CAPACITY = 32_768
/**
 * Proposals share a write up to this size. A write is applied only when all of it is in the WAL, and the WAL frees a
 * segment only when its entries are applied, so a write must stay far smaller than the WAL.
 */
const WRITE_BYTES = 8 * 1024

interface RaftNodeOptions {
  readonly log: RecoveredLog
  readonly files: SnapshotFiles
  readonly directoryFormat: DirectoryFormat
  readonly options: RaftOptions
  /** Undefined on a standalone node, which sends nothing and has no timers. */
  readonly peers?: { readonly network: LogNetwork; readonly deadlines: Deadlines["Service"] }
}

interface Services {
  readonly wal: Wal["Service"]
  readonly random: Prng
  readonly spans: Spans
  readonly history: MetadataHistory
  readonly spawn: Spawn
  readonly nowMillis: () => number
}

/** Creates the actor in the current scope. Its fiber starts with its first message. */
export const makeRaftNode = Effect.fnUntraced(function* (options: RaftNodeOptions) {
  // A directory of format 14 can have the entry that raises the format, although `node.json` is unchanged.
  yield* Effect.mapError(
    options.directoryFormat.raise(formatOfLog(options.log.recovered)),
    ({ message }) => new MetadataUnreadable({ message })
  )
  const random = new Prng(yield* Random.nextIntBetween(0, 2 ** 32 - 1))
  const { msAt } = yield* ClusterTiming
  const services = { wal: yield* Wal, random, spans: yield* makeSpans, spawn: yield* Actor.spawner }
  const { metadata: history } = yield* FlightRecorder
  const node = new RaftNode(options, { ...services, history, nowMillis: () => msAt(monotonicMicros()) })
  yield* Effect.addFinalizer(() => Effect.sync(() => node.stop("the node is stopping")))
  return node
})

export class RaftNode implements Behavior<RaftMessage, RaftMessage | RaftSignal> {
  readonly name = "raft"
  readonly part = "metadata"
  readonly capacity = CAPACITY
  readonly wake = "afterCallback"
  readonly restart = "never"
  readonly actor: Actor<RaftMessage, RaftMessage | RaftSignal>
  readonly shell: RaftShell
  readonly outlet: Outlet
  readonly #wal: Wal["Service"]
  readonly #nowMillis: () => number
  readonly #files: SnapshotFiles
  readonly #directoryFormat: DirectoryFormat
  readonly #abstention: Abstention
  readonly #report: RaftReport
  readonly #history: MetadataHistory
  readonly #liveness: LogNetwork["liveness"]
  readonly #alarm: Alarm | undefined
  /** The proposals that are not in the log yet, by ticket and in order. The metadata store limits their number. */
  readonly #proposals = new Map<number, Proposal>()
  /** The effects to run on the actor's fiber after this round. None of them waits. */
  #effects: Array<Effect.Effect<unknown>> = []
  #awaitsSpace = false
  #raisesFormat = false
  #leader: Member | undefined
  /** The last term in which the check of a message failed. The peer repeats its message, so this is logged once per term. */
  #uncheckedTerm: number | undefined
  /** What the log waited for after the last round, and since when. */
  #wait: { readonly text: string | undefined; readonly sinceMicros: number } = { text: undefined, sinceMicros: 0 }

  constructor(
    { log, files, directoryFormat, options, peers }: RaftNodeOptions,
    { wal, random, spans, history, spawn, nowMillis }: Services
  ) {
    this.#nowMillis = nowMillis
    this.#wal = wal
    this.#history = history
    this.#liveness = peers?.network.liveness
    this.#files = files
    this.#directoryFormat = directoryFormat
    this.#abstention = new Abstention(wal.problem, nowMillis)
    this.outlet = new Outlet(log.snapshot, peers !== undefined)
    const raft = new Raft(options, log.recovered, this.outlet, random, nowMillis())
    this.shell = new RaftShell(raft, wal, log, this.#portsOf(peers?.network), nowMillis)
    this.#report = new RaftReport(raft, spans, (line) => this.#effects.push(line))
    this.#alarm = peers && new Alarm(peers.deadlines, nowMillis, () => this.actor.tell({ _tag: "Tick" }))
    this.actor = spawn(this)
  }

  #portsOf(network: LogNetwork | undefined): ShellPorts {
    const { outlet } = this
    return {
      committed: (entries) => outlet.tell({ _tag: "Committed", entries }),
      appended: ({ index, term }, endAddress) => {
        const { leader, self } = this.shell.raft
        this.#history.appended(index, term, (leader ?? self).node, endAddress)
        // Watch the event loop during the write. Otherwise a stall of an idle node would be blamed on its disk.
        if (network !== undefined) loopWatch.touch()
      },
      restored: (snapshot) => outlet.tell({ _tag: "Restored", snapshot }),
      persisted: (ticket) => outlet.tell({ _tag: "Persisted", ticket }),
      reads: (reads) => outlet.tell({ _tag: "ReadsConfirmed", reads }),
      fates: (fates) => {
        assert(network !== undefined, "a sole voter must never lose a proposal while it runs")
        outlet.tell({ _tag: "Lost", fates })
      },
      send: (messages) => {
        assert(network !== undefined, "a sole voter has no peers")
        for (const message of messages) if (this.#abstention.maySend(message)) network.send(message)
      },
      mayStore: (write) => this.#hasFormat(formatOfLog(write)),
      save: (snapshot) => this.#saveLeaderSnapshot(snapshot),
      stalled: () => this.#awaitSpace(),
      pause: () => {
        if (outlet.isAttached) afterNextPoll(() => this.actor.tell({ _tag: "ResumeApplying" }))
        return outlet.isAttached
      }
    }
  }

  /**
   * Elects a sole voter, and waits for the two writes that this needs: the vote, then the first entry of the term. This
   * runs before the actor's first message, because the WAL does not report to the log yet.
   */
  electSoleVoter(): Effect.Effect<void, WalFailed> {
    const { shell } = this
    return Effect.gen({ self: this }, function* (this: RaftNode) {
      shell.raft.campaign(this.#nowMillis())
      for (this.#ready(); !shell.isReady; this.#ready()) {
        assert(shell.pendingWrites > 0, "a sole voter must wait only for its own writes")
        yield* shell.isStalled ? this.#wal.awaitSpace : this.#wal.awaitDurable
        shell.durable()
      }
    })
  }

  receive(message: RaftMessage): undefined {
    this.#handle(message)
  }

  onSignal(signal: RaftMessage | RaftSignal): void {
    if (signal._tag === "Sealed") this.shell.keepVote(signal.address)
    else if (signal._tag === "Failed") this.stop(signal.error.message)
    else this.#handle(signal)
  }

  #handle(input: RaftMessage): void {
    const { shell, outlet } = this
    const { raft } = shell
    switch (input._tag) {
      case "Step":
        if (!this.#admits(input.message, input.check) || !this.#abstention.mayReceive(input.message)) return
        raft.step(this.#nowMillis(), input.message)
        this.#recordAcknowledgment(input.message)
        return this.#report.update()
      case "Tick":
        if (this.#liveness) raft.heard(this.#nowMillis(), this.#liveness.heardMs, this.#liveness.extension.ms)
        return raft.tick(this.#nowMillis())
      case "Campaign":
        if (raft.leader === undefined) raft.campaign(this.#nowMillis())
        return
      case "Disconnected":
        return raft.disconnected(this.#nowMillis(), input.node)
      case "Propose":
        if (ENTRY_HEADER_BYTES + input.payload.length <= this.#wal.recordBytesMax)
          this.#proposals.set(input.ticket, input)
        else this.#respond(input.ticket, "too-large")
        return
      case "Withdraw":
        return void this.#proposals.delete(input.ticket)
      case "ChangeMembership":
        return this.#respond(input.ticket, raft.changeMembership(this.#nowMillis(), input.ticket, input.change))
      case "ReadIndex":
        return raft.readIndex(this.#nowMillis(), input.ticket)
      case "TransferLeadership": {
        const outcome = raft.transferLeadership(this.#nowMillis(), input.to)
        // Tell the successor before replying, because a node that is stopping closes its connections next.
        shell.ready()
        return void Deferred.doneUnsafe(input.reply, Effect.succeed(outcome))
      }
      case "Durable":
        return shell.durable()
      case "SpaceAvailable":
        this.#awaitsSpace = false
        return
      case "FormatRaised":
        this.#raisesFormat = false
        return
      case "ResumeApplying":
        return shell.resumeApplying()
      case "SnapshotSaved": {
        const { endOffset, payload } = input.snapshot
        if (endOffset <= outlet.snapshotOffset) return
        // A newer snapshot from the leader may have replaced the log during the save.
        if (endOffset > raft.firstIndex) shell.snapshotSaved(endOffset - 1, payload.length)
        return outlet.keep(input.snapshot)
      }
      case "LeaderSnapshotSaved":
        shell.leaderSnapshotSaved()
        return outlet.keep(input.snapshot)
      case "KeepVote":
        return void Deferred.doneUnsafe(input.reply, Effect.succeed(shell.keepVote(input.address)))
      default:
        input satisfies never
    }
  }

  #recordAcknowledgment(message: Message): void {
    const { role, term } = this.shell.raft
    if (message._tag === "AppendResponse" && role === "leader" && message.term === term)
      this.#history.acknowledged(message.from.node, message.matchIndex, term)
  }

  /** A check decodes the peer's bytes. If it throws, the state machine is unchanged, so only the message is dropped. */
  #admits(message: Message, check: MessageCheck | undefined): boolean {
    try {
      return check?.admits(message) ?? true
    } catch (error) {
      if (this.#uncheckedTerm === message.term) return false
      this.#uncheckedTerm = message.term
      this.#effects.push(
        Effect.logError(
          `Dropped a metadata log message from node ${message.from.node}, because this node cannot check it against ` +
            `its own history. Check that node's version and disk. The cause: ${reasonOf(error)}`
        )
      )
      return false
    }
  }

  afterRound(): Effect.Effect<unknown> | undefined {
    this.#ready()
    const text = this.waitsFor()
    if (text !== this.#wait.text) this.#wait = { text, sinceMicros: monotonicMicros() }
    if (this.#effects.length === 0) return undefined
    const effects = this.#effects
    this.#effects = []
    return Effect.all(effects, { discard: true })
  }

  #ready(): void {
    const { raft } = this.shell
    this.#history.committed(raft.commitIndex)
    do this.shell.ready()
    while (this.#proposeWaiting())
    this.#report.update()
    if (!this.actor.isStopped) this.#alarm?.set(raft.nextDeadline())
    if (raft.leader === this.#leader) return
    this.#leader = raft.leader
    this.outlet.tell({ _tag: "LeaderChanged" })
  }

  /** Appends the proposals for one write, as far as the log has space. Returns whether it appended any. */
  #proposeWaiting(): boolean {
    const { raft } = this.shell
    let bytes = 0
    for (const { ticket, payload, acks, change } of this.#proposals.values()) {
      const outcome = bytes < WRITE_BYTES ? this.shell.propose(payload, ticket) : "busy"
      if (outcome === "busy") break
      this.#proposals.delete(ticket)
      if (outcome !== "proposed") this.#respond(ticket, outcome === "transferring" ? "not-leader" : outcome)
      else {
        bytes += ENTRY_HEADER_BYTES + payload.length
        change.entry = this.#history.received(raft.lastIndex, raft.term, raft.self.node, change.fromMicros)
        if (acks === "leader") this.shell.respondEarly(ticket)
      }
    }
    return bytes > 0
  }

  /** Tells the applier if the log has not accepted a proposal. */
  #respond(ticket: number, outcome: ChangeOutcome): void {
    if (outcome === "proposed") return
    this.outlet.tell({ _tag: "Rejected", ticket, reason: outcome === "transferring" ? "pending" : outcome })
  }

  #awaitSpace(): void {
    if (this.#awaitsSpace) return
    this.#awaitsSpace = true
    this.#inBackground(Effect.as(this.#wal.awaitSpace, { _tag: "SpaceAvailable" }))
  }

  /** Returns whether the data directory has a format, and otherwise starts to raise it. */
  #hasFormat(format: number): boolean {
    if (format <= this.#directoryFormat.current()) return true
    if (this.#raisesFormat) return false
    this.#raisesFormat = true
    const raise = retryWhileDiskFull("its new format", this.#directoryFormat.raise(format))
    this.#inBackground(Effect.as(raise, { _tag: "FormatRaised" }))
    return false
  }

  #saveLeaderSnapshot(fromLeader: Snapshot): void {
    const snapshot = storedOf(fromLeader)
    const save = retryWhileDiskFull("the leader's snapshot", this.#files.save(snapshot))
    this.#inBackground(Effect.as(save, { _tag: "LeaderSnapshotSaved", snapshot }))
  }

  /** Runs a task on a child fiber, and sends its result to this actor. If the task fails, the log fails. */
  #inBackground(task: Effect.Effect<RaftMessage, WalFailed | SaveError>): void {
    const report = Effect.matchCause(task, {
      onSuccess: (message) => this.actor.tell(message),
      onFailure: (cause) => this.actor.signal({ _tag: "Failed", error: { message: reasonOf(Cause.squash(cause)) } })
    })
    this.#effects.push(Effect.forkChild(report))
  }

  reject(message: RaftMessage, reason: Rejection): void {
    switch (message._tag) {
      case "Step":
      case "Tick":
        return
      case "Propose":
      case "ChangeMembership":
        return this.#respond(message.ticket, "busy")
      case "ReadIndex":
        return this.outlet.tell({
          _tag: "ReadsConfirmed",
          reads: [{ ticket: message.ticket, index: null, lease: false }]
        })
      case "TransferLeadership":
        return void Deferred.doneUnsafe(message.reply, Effect.succeed("not-leader"))
    }
    // The mailbox is not empty, so a round follows and carries out the output.
    if (reason === "full") this.actor.signal(message)
    else if (message._tag === "KeepVote") Deferred.doneUnsafe(message.reply, Effect.fail(this.outlet.failure))
  }

  onDefect(cause: Cause.Cause<unknown>): void {
    this.stop(`the metadata log is broken: ${Cause.pretty(cause)}`)
  }

  /** Stops the actor for good. Pending writes never count as durable. */
  stop(reason: string): void {
    this.#proposals.clear()
    this.#alarm?.stop()
    this.#report.endElection("stopped")
    this.outlet.fail(reason)
    this.actor.stop()
  }

  waitsFor(): string | undefined {
    return this.actor.isStopped ? undefined : describeWait(this.shell)
  }

  waitingMicros(): number | undefined {
    return this.#wait.text === undefined ? undefined : monotonicMicros() - this.#wait.sinceMicros
  }
}

type SaveError = DiskError | FormatUnsupported

/** Retries the save while the disk is full, as the log does for entries. */
const retryWhileDiskFull = (what: string, save: Effect.Effect<void, SaveError>): Effect.Effect<void, SaveError> =>
  retryDuringShortage(`This node cannot follow the metadata log until it can save ${what}.`, save)
