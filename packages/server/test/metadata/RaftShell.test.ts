import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { type Configuration, EntryKind } from "@chronik-effect/core/raft/Entry.ts"
import type { Message } from "@chronik-effect/core/raft/Message.ts"
import { Raft } from "@chronik-effect/core/raft/Raft.ts"
import { defaultRaftOptions } from "@chronik-effect/core/raft/RaftOptions.ts"
import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import { EntryAddresses } from "@chronik-effect/server/metadata/EntryAddresses.ts"
import { METADATA_LOG_ID, readEntryRecord, readVoteRecord } from "@chronik-effect/server/metadata/RaftRecords.ts"
import type { RecoveredLog } from "@chronik-effect/server/metadata/RaftRecovery.ts"
import { type CommittedEntry, RaftShell, type ShellPorts } from "@chronik-effect/server/metadata/RaftShell.ts"
import { describe, expect, it } from "vitest"

const SELF = { node: 1, directoryId: "directory-1" }
const BOOTSTRAP: Configuration = { voters: [SELF], learners: [] }
const SEGMENT_BYTES = 1_000

/** A WAL whose durability and free space the test controls. Its records are contiguous, without blocks. */
class ManualWal {
  readonly segmentBytes = SEGMENT_BYTES
  /** The number of WAL records that still fit. */
  space = Number.POSITIVE_INFINITY
  readonly #bytes = new Uint8Array(64 * 1024)
  readonly #reserved: Array<{ readonly kind: number; readonly address: number; readonly length: number }> = []
  #end = 0
  #durable = 0

  reserve(kind: number, stream: number, length: number, _endOffset: number): number {
    expect(stream).toBe(METADATA_LOG_ID)
    if (this.space === 0) return -1
    this.space--
    const address = this.#end
    this.#reserved.push({ kind, address, length })
    this.#end += length
    return address
  }
  chunkAt(): Uint8Array {
    return this.#bytes
  }
  positionAt(address: number): number {
    return address
  }
  durableAddress(): number {
    return this.#durable
  }

  /** Another log fills the rest of the segment. */
  fillSegment(): void {
    this.#end = (Math.floor(this.#end / SEGMENT_BYTES) + 1) * SEGMENT_BYTES
  }

  /** Makes the first `count` WAL records durable, or all of them by default. */
  sync(count = this.#reserved.length): void {
    const last = this.#reserved[count - 1]!
    this.#durable = last.address + last.length
  }

  /** Describes each WAL record as recovery would read it: `vote 1`, `noop 1@1`, `command 2@1`. */
  get found(): ReadonlyArray<string> {
    return this.#reserved.map(({ kind, address, length }) => {
      if (kind === WalRecordKind.Vote) return `vote ${readVoteRecord(this.#bytes, address, length).term}`
      const { index, term, kind: entryKind } = readEntryRecord(this.#bytes, address, length)
      return `${entryKind === EntryKind.Noop ? "noop" : "command"} ${index}@${term}`
    })
  }
  addressOf(frame: number): number {
    return this.#reserved[frame]!.address
  }
}

/** A shell that carries out its output after each input, like an actor whose rounds have one message. */
class EagerShell extends RaftShell {
  campaign(): void {
    this.raft.campaign(0)
    this.ready()
  }
  step(message: Message): void {
    this.raft.step(0, message)
    this.ready()
  }
  override propose(payload: Uint8Array, ticket: number): ReturnType<RaftShell["propose"]> {
    const outcome = super.propose(payload, ticket)
    if (outcome === "proposed") this.ready()
    return outcome
  }
  override durable(): void {
    super.durable()
    this.ready()
  }
}

interface Shell {
  readonly shell: EagerShell
  readonly wal: ManualWal
  readonly raft: Raft
  /** The applier's input, one list per call. */
  readonly handed: Array<ReadonlyArray<string>>
  readonly told: Array<string>
  /** The applier's clock, and the callbacks that wait for the next event-loop tick. */
  readonly time: { nowMs: number; readonly paused: Array<() => void> }
}

type OnCommitted = (entries: ReadonlyArray<CommittedEntry>, time: Shell["time"]) => void

const nothing: RecoveredLog = {
  recovered: { hardState: { term: 0, vote: null }, snapshot: undefined, entries: [], bootstrap: BOOTSTRAP },
  snapshot: undefined,
  addresses: new EntryAddresses(),
  voteAddress: -1,
  committedIndex: 0
}

const describeEntry = ({ index, payload, ticket }: CommittedEntry) =>
  payload === undefined ? `${index}` : `${index} ticket ${ticket}`

const makeShell = (onCommitted: OnCommitted = () => {}): Shell => {
  const wal = new ManualWal()
  const raft = new Raft(defaultRaftOptions(SELF), nothing.recovered, { read: () => undefined }, new Prng(1), 0)
  const handed: Array<ReadonlyArray<string>> = []
  const told: Array<string> = []
  const time: Shell["time"] = { nowMs: 0, paused: [] }
  const ports: ShellPorts = {
    mayStore: () => true,
    appended: () => {},
    committed: (entries) => {
      handed.push(entries.map(describeEntry))
      onCommitted(entries, time)
    },
    send: (messages) => void told.push(`${messages.length} messages`),
    fates: (fates) => void told.push(`${fates.length} fates`),
    reads: (reads) => void told.push(`${reads.length} reads`),
    restored: ({ index }) => void told.push(`restored ${index}`),
    save: ({ index }) => void told.push(`saves ${index}`),
    persisted: (ticket) => void told.push(`persisted ${ticket}`),
    pause: () =>
      time.paused.push(() => {
        shell.resumeApplying()
        shell.ready()
      }) > 0,
    stalled: () => void told.push("stalled")
  }
  const shell = new EagerShell(raft, wal, { ...nothing, addresses: new EntryAddresses() }, ports, () => time.nowMs)
  return { shell, wal, raft, handed, told, time }
}

const makeLeader = (onCommitted?: OnCommitted): Shell => {
  const made = makeShell(onCommitted)
  made.shell.campaign()
  for (let write = 0; write < 2; write++) {
    made.wal.sync()
    made.shell.durable()
  }
  expect(made.shell.isReady).toBe(true)
  return made
}

const payload = (byte: number) => new Uint8Array([byte])

describe("a start", () => {
  it("takes two writes, the second when the first is durable, and then leads without a clock", () => {
    const { shell, wal, raft, handed } = makeShell()
    shell.campaign()
    expect(wal.found).toEqual(["vote 1"])
    shell.durable()
    expect(wal.found).toEqual(["vote 1"])
    wal.sync()
    shell.durable()
    expect(wal.found).toEqual(["vote 1", "noop 1@1"])
    expect([shell.isReady, shell.pendingWrites]).toEqual([false, 1])
    wal.sync()
    shell.durable()
    expect([shell.isReady, shell.pendingWrites]).toEqual([true, 0])
    expect(handed).toEqual([["1"]])
    expect(raft.nextDeadline()).toBe(Number.POSITIVE_INFINITY)
  })

  it("continues if the WAL had no space for its first entry", () => {
    const { shell, wal, told } = makeShell()
    wal.space = 1
    shell.campaign()
    wal.sync()
    shell.durable()
    expect([told, shell.isStalled, shell.pendingWrites]).toEqual([["stalled"], true, 1])
    wal.space = 1
    shell.ready()
    expect([wal.found, shell.isStalled]).toEqual([["vote 1", "noop 1@1"], false])
    expect(shell.isReady).toBe(false)
  })
})

describe("a proposal", () => {
  it("is delivered only once its WAL record is durable, together with other durable entries", () => {
    const { shell, wal, handed, told } = makeLeader()
    for (const ticket of [10, 11, 12]) expect(shell.propose(payload(ticket), ticket)).toBe("proposed")
    expect(wal.found.slice(2)).toEqual(["command 2@1", "command 3@1", "command 4@1"])
    shell.durable()
    expect(handed).toHaveLength(1)
    wal.sync(3)
    shell.durable()
    expect(handed.slice(1)).toEqual([["2 ticket 10"]])
    wal.sync()
    shell.durable()
    expect(handed.slice(2)).toEqual([["3 ticket 11", "4 ticket 12"]])
    expect(told).toEqual([])
  })

  it("yields to the event loop between two slices that are slow to apply", () => {
    const { shell, wal, handed, time } = makeLeader((_, passing) => {
      passing.nowMs += 6
    })
    time.paused.pop()!()
    for (const ticket of [10, 11]) shell.propose(new Uint8Array(9_000), ticket)
    wal.sync()
    shell.durable()
    expect(handed.slice(1)).toEqual([["2 ticket 10"]])
    // Another input in the same event-loop tick does not start a slice.
    shell.ready()
    expect([handed.length, time.paused.length]).toEqual([2, 1])
    time.paused.pop()!()
    expect(handed.slice(2)).toEqual([["3 ticket 11"]])
  })

  it("is rejected while an earlier one waits for space, which then resumes where it stopped", () => {
    const { shell, wal, handed, told } = makeLeader()
    wal.space = 1
    expect(shell.propose(payload(1), 1)).toBe("proposed")
    expect(shell.propose(payload(2), 2)).toBe("proposed")
    expect(shell.propose(payload(3), 3)).toBe("busy")
    expect(told).toEqual(["stalled"])
    shell.ready()
    expect(told).toEqual(["stalled", "stalled"])
    wal.space = 5
    shell.ready()
    expect(shell.propose(payload(4), 4)).toBe("proposed")
    wal.sync()
    shell.durable()
    expect(handed.slice(1)).toEqual([["2 ticket 1", "3 ticket 2", "4 ticket 4"]])
  })

  it("leaves no payload behind once it is applied", () => {
    const { shell, wal, raft } = makeLeader()
    for (let n = 0; n < 100; n++) shell.propose(new Uint8Array(100), n)
    wal.sync()
    shell.durable()
    expect(raft.appliedIndex).toBe(101)
    expect(raft.memory.cacheBytes).toBe(0)
    expect(raft.memory.pendingProposals).toBe(0)
    expect(shell.pendingWrites).toBe(0)
  })
})

describe("the vote (rule 31)", () => {
  it("is repeated at the head once per segment, and counts once it is durable", () => {
    const { shell, wal } = makeLeader()
    wal.fillSegment()
    expect(shell.keepVote(SEGMENT_BYTES)).toBe("written")
    expect(shell.keepVote(SEGMENT_BYTES)).toBe("written")
    expect(wal.found.slice(2)).toEqual(["vote 1"])
    wal.sync()
    expect(shell.keepVote(SEGMENT_BYTES)).toBe("durable")
    expect(wal.found).toHaveLength(3)
    wal.fillSegment()
    expect(shell.keepVote(2 * SEGMENT_BYTES)).toBe("written")
    expect(wal.found.slice(3)).toEqual(["vote 1"])
  })

  it("is retried if there was no space, and nothing else waits for the copy", () => {
    const { shell, wal, told } = makeLeader()
    wal.fillSegment()
    wal.space = 0
    expect(shell.keepVote(SEGMENT_BYTES)).toBe("no-room")
    expect([told, shell.isStalled, shell.pendingWrites]).toEqual([[], false, 0])
    wal.space = 1
    expect(shell.keepVote(SEGMENT_BYTES)).toBe("written")
  })

  it("needs no copy if it is in a later segment", () => {
    const { shell, wal } = makeLeader()
    expect(shell.keepVote(0)).toBe("durable")
    expect(shell.keepVote(wal.addressOf(0))).toBe("durable")
    expect(wal.found).toHaveLength(2)
  })

  it("of a node that never voted is not made up", () => {
    const { shell, wal } = makeShell()
    expect(shell.keepVote(SEGMENT_BYTES)).toBe("durable")
    expect(wal.found).toEqual([])
  })
})

describe("a snapshot", () => {
  it("carries the term and configuration of its last entry, and lets the log be compacted", () => {
    const { shell, wal, raft } = makeLeader()
    for (const ticket of [1, 2, 3]) shell.propose(payload(ticket), ticket)
    wal.sync()
    shell.durable()
    expect(shell.headerAt(3)).toEqual({ term: 1, configuration: BOOTSTRAP })
    expect(() => shell.headerAt(5)).toThrow("must cover only applied entries")
    shell.snapshotSaved(3, 100)
    expect(shell.addresses.lastBelow(100_000)).toBe(4)
    expect(shell.addresses.lastBelow(wal.addressOf(4))).toBe(undefined)
    expect(raft.firstIndex).toBe(4)
    expect(shell.headerAt(4)).toEqual({ term: 1, configuration: BOOTSTRAP })
  })
})

describe("a leader's snapshot", () => {
  const LEADER = { node: 2, directoryId: "directory-2" }
  const envelope = { from: LEADER, to: SELF, term: 3, round: 0 }
  const chunk = {
    _tag: "SnapshotChunk",
    ...envelope,
    snapshotIndex: 7,
    snapshotTerm: 3,
    configuration: { voters: [SELF, LEADER], learners: [] },
    offset: 0,
    totalBytes: 1,
    bytes: payload(1)
  } as const
  const heartbeat = { _tag: "Append", ...envelope, previousIndex: 0, previousTerm: 0, entries: [], commit: 0 } as const

  it.each([
    ["comes with it", [chunk]],
    ["came just before", [heartbeat, chunk]]
  ])("is saved when the term that %s is durable", (_, messages) => {
    const { shell, wal, raft, told } = makeShell()
    for (const message of messages) shell.step(message)
    expect([told, wal.found]).toEqual([[], ["vote 3"]])
    wal.sync()
    shell.durable()
    expect([told[0], raft.persistedIndex]).toEqual(["saves 7", 0])
    shell.leaderSnapshotSaved()
    shell.ready()
    wal.sync()
    shell.durable()
    expect([raft.persistedIndex, shell.pendingWrites]).toEqual([7, 0])
  })

  it("waits for space for its term", () => {
    const { shell, wal, told } = makeShell()
    wal.space = 0
    shell.step(chunk)
    expect(new Set(told)).toEqual(new Set(["stalled"]))
    wal.space = 2
    shell.ready()
    wal.sync()
    shell.durable()
    expect(told).toContain("saves 7")
  })
})
