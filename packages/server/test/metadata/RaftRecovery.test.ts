import { type Configuration, type Entry, EntryKind, type HardState } from "@chronik-effect/core/raft/Entry.ts"
import { WalRecordKind } from "@chronik-effect/core/wal/Block.ts"
import {
  encodeHardState,
  entryRecordBytes,
  METADATA_LOG_ID,
  writeEntryRecord
} from "@chronik-effect/server/metadata/RaftRecords.ts"
import { type RecoveredLog, recoverLog } from "@chronik-effect/server/metadata/RaftRecovery.ts"
import * as SnapshotFile from "@chronik-effect/server/metadata/SnapshotFile.ts"
import type { Wal, WalRecordVisitor } from "@chronik-effect/server/storage/wal/Wal.ts"
import { describe, expect, it } from "@effect/vitest"
import { Effect } from "effect"
import * as DiskMemory from "../../src/io/disk/DiskMemory.ts"

const SELF = { node: 1, directoryId: "directory-1" }
const OTHER = { node: 2, directoryId: "directory-2" }
const BOOTSTRAP: Configuration = { voters: [SELF], learners: [] }
const DIRECTORY = "/data/metadata"

type Frame = Entry | HardState

const entry = (index: number, term: number): Entry => ({
  index,
  term,
  kind: EntryKind.Command,
  payload: new Uint8Array([index, term])
})
const entries = (first: number, last: number, term: number) =>
  Array.from({ length: last - first + 1 }, (_, n) => entry(first + n, term))
const vote = (term: number, member = SELF): HardState => ({ term, vote: member })

/** Returns a log's WAL records, 100 addresses apart, followed by some that do not belong to Raft. */
const visitAll = (frames: ReadonlyArray<Frame>, visit: WalRecordVisitor): void => {
  frames.forEach((frame, n) => {
    const kind = "index" in frame ? WalRecordKind.Metadata : WalRecordKind.Vote
    const bytes = "index" in frame ? new Uint8Array(entryRecordBytes(frame)) : encodeHardState(frame)
    if ("index" in frame) writeEntryRecord(bytes, 0, frame)
    visit(kind, METADATA_LOG_ID, 100 * n, bytes, 0, bytes.length)
  })
  visit(WalRecordKind.Batch, 3, 100 * frames.length, new Uint8Array(80), 0, 80)
  visit(WalRecordKind.Mark, METADATA_LOG_ID, 100 * frames.length + 90, new Uint8Array(8), 0, 8)
}

const recover = (
  frames: ReadonlyArray<Frame>,
  snapshots: ReadonlyArray<readonly [index: number, term: number]> = [],
  isAlone = false
) =>
  Effect.gen(function* () {
    const files = SnapshotFile.make(DiskMemory.make(), DIRECTORY)
    for (const [index, term] of snapshots) {
      yield* files.save({ endOffset: index + 1, term, configuration: BOOTSTRAP, payload: new Uint8Array([index]) })
    }
    const found = { metadata: (visit: WalRecordVisitor) => visitAll(frames, visit), cleanStop: false, tornBytes: 0 }
    return yield* recoverLog({ recovered: found } as Wal["Service"], files, { bootstrap: BOOTSTRAP, isAlone })
  })

const pointsOf = ({ recovered }: RecoveredLog) => recovered.entries.map(({ index, term }) => `${index}@${term}`)

describe("recovery", () => {
  it.effect("of an empty WAL is a new cluster", () =>
    Effect.gen(function* () {
      const log = yield* recover([])
      expect(log.recovered).toEqual({
        hardState: { term: 0, vote: null },
        snapshot: undefined,
        entries: [],
        bootstrap: BOOTSTRAP
      })
      expect(log.voteAddress).toBe(-1)
    })
  )

  it.effect("returns the entries, the last vote and their positions", () =>
    Effect.gen(function* () {
      const log = yield* recover([vote(1), ...entries(1, 2, 1), vote(2), entry(3, 2)])
      expect(pointsOf(log)).toEqual(["1@1", "2@1", "3@2"])
      expect(log.recovered.entries[2]).toEqual(entry(3, 2))
      expect(log.recovered.hardState).toEqual(vote(2))
      expect(log.voteAddress).toBe(300)
      expect([100, 101, 400, 401, 900].map((address) => log.addresses.lastBelow(address))).toEqual([
        undefined,
        1,
        2,
        3,
        3
      ])
      expect(log.addresses.bytes).toBe(3 * entryRecordBytes(entry(1, 1)))
    })
  )

  it.effect("a later WAL record replaces the entries at its index and beyond", () =>
    Effect.gen(function* () {
      const log = yield* recover([vote(1), ...entries(1, 5, 1), vote(2), ...entries(3, 4, 2)])
      expect(pointsOf(log)).toEqual(["1@1", "2@1", "3@2", "4@2"])
      expect(log.addresses.lastBelow(600)).toBe(2)
      expect(log.addresses.lastBelow(1_000)).toBe(4)
    })
  )

  it.effect("returns only the entries after a snapshot", () =>
    Effect.gen(function* () {
      const log = yield* recover([vote(1), ...entries(1, 4, 1)], [[2, 1]])
      expect(pointsOf(log)).toEqual(["3@1", "4@1"])
      expect(log.recovered.snapshot).toEqual({
        index: 2,
        term: 1,
        configuration: BOOTSTRAP,
        payload: new Uint8Array([2])
      })
      expect(log.addresses.lastBelow(300)).toBe(undefined)
    })
  )

  it.effect("a truncation below the snapshot removes an older WAL record's entries after the snapshot", () =>
    Effect.gen(function* () {
      const log = yield* recover([vote(1), ...entries(1, 6, 1), vote(2), ...entries(3, 4, 2)], [[4, 2]])
      expect(pointsOf(log)).toEqual([])
      expect(log.addresses.lastBelow(10_000)).toBe(undefined)
      const longer = yield* recover([vote(1), ...entries(1, 6, 1), vote(2), ...entries(3, 5, 2)], [[4, 2]])
      expect(pointsOf(longer)).toEqual(["5@2"])
    })
  )

  it.effect("starts after a snapshot that is ahead of the entries", () =>
    Effect.gen(function* () {
      const log = yield* recover([vote(1), ...entries(1, 3, 1), vote(4), ...entries(9, 10, 4)], [[8, 3]])
      expect(pointsOf(log)).toEqual(["9@4", "10@4"])
    })
  )

  it.effect("finds no gap before replaced entries whose first ones were recycled with their segment", () =>
    Effect.gen(function* () {
      const frames = [vote(1), ...entries(5, 6, 1), vote(2), ...entries(3, 4, 2)]
      expect(pointsOf(yield* recover(frames, [[2, 1]]))).toEqual(["3@2", "4@2"])
      expect(pointsOf(yield* recover(frames, [[3, 2]]))).toEqual(["4@2"])
      expect((yield* Effect.flip(recover(frames, [[1, 1]]))).message).toContain("entries 2 to 4")
    })
  )

  it.effect("rejects a gap, and says which entries are missing", () =>
    Effect.gen(function* () {
      const rejected = yield* Effect.flip(recover([vote(1), ...entries(6, 8, 1)], [[2, 1]]))
      expect(rejected.message).toContain("entries 3 to 5 are neither in an intact snapshot")
    })
  )

  it.effect("rejects entries of a term with no stored vote", () =>
    Effect.gen(function* () {
      const rejected = yield* Effect.flip(recover([vote(2), ...entries(1, 2, 2), entry(3, 5)]))
      expect(rejected.message).toContain("entries from term 5, but the last vote in the write-ahead log is from term 2")
      const bySnapshot = yield* Effect.flip(recover([vote(2)], [[7, 3]]))
      expect(bySnapshot.message).toContain("entries from term 3")
    })
  )

  it.effect("of a standalone node continues after its last entry's term if the vote is lost", () =>
    Effect.gen(function* () {
      const log = yield* recover([vote(2)], [[7, 3]], true)
      expect(log.recovered.hardState).toEqual({ term: 3, vote: null })
      const whole = yield* recover([vote(3)], [[7, 3]], true)
      expect(whole.recovered.hardState).toEqual(vote(3))
    })
  )

  it.effect("two votes in one term are a defect", () =>
    Effect.gen(function* () {
      const exit = yield* Effect.exit(recover([vote(2), vote(2, OTHER)]))
      expect(String(exit)).toContain("must never change within its term")
      const repeated = yield* recover([vote(2), vote(2)])
      expect(repeated.voteAddress).toBe(100)
    })
  )
})
