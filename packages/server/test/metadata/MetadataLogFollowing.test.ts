import { encodeCommand } from "@chronik-effect/core/metadata/CommandCodec.ts"
import { emptyImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { encodeSnapshot } from "@chronik-effect/core/metadata/Snapshot.ts"
import { KnownHistory } from "@chronik-effect/core/node/KnownHistory.ts"
import { EntryKind, type Member } from "@chronik-effect/core/raft/Entry.ts"
import type { Message, SnapshotChunk } from "@chronik-effect/core/raft/Message.ts"
import { describe, expect } from "@effect/vitest"
import { Effect, Logger } from "effect"
import * as DiskMemory from "../../src/io/disk/DiskMemory.ts"
import { it } from "../Ambient.ts"
import { CLUSTER, creation, SELF, startNode } from "./MetadataHarness.ts"
import { fillLog, recycle, smallDisk } from "./MetadataWal.ts"

const LEADER: Member = { node: 2, directoryId: "directory-2" }
const INDEX = 100
const PAYLOAD = encodeSnapshot(emptyImage(CLUSTER).with({ offset: INDEX + 1 }))

const whole = (term: number): SnapshotChunk => ({
  _tag: "SnapshotChunk",
  from: LEADER,
  to: SELF,
  term,
  round: 1,
  snapshotIndex: INDEX,
  snapshotTerm: term,
  configuration: { voters: [SELF, LEADER], learners: [] },
  offset: 0,
  totalBytes: PAYLOAD.length,
  bytes: PAYLOAD
})

describe("a leader's snapshot", () => {
  it.live("that is too large is logged once, and a smaller one is accepted", () => {
    const lines: Array<string> = []
    const logger = Logger.make(({ logLevel, message }) => void lines.push(`${logLevel}: ${message}`))
    return Effect.gen(function* () {
      const node = yield* startNode(DiskMemory.make(), { others: [LEADER] })
      for (let i = 0; i < 50; i++) node.log.shared!.step({ ...whole(1), totalBytes: 1536 * 1024 * 1024 - i })
      node.log.shared!.step(whole(1))
      yield* node.store.awaitOffset(INDEX + 1)
      expect(lines).toEqual([expect.stringMatching(/^Error: .* node 2, .* 1536 MiB.* 1024 MiB\. Delete /)])
      yield* node.close
    }).pipe(Effect.provide(Logger.layer([logger])))
  })

  it.live("that the history check cannot read is dropped and logged once, and the node continues", () => {
    const lines: Array<string> = []
    const logger = Logger.make(({ logLevel, message }) => void lines.push(`${logLevel}: ${message}`))
    return Effect.gen(function* () {
      const node = yield* startNode(DiskMemory.make(), { others: [LEADER] })
      const log = node.log.shared!
      const history = new KnownHistory({ ...log, image: node.store.image, latestEpoch: () => () => -1 })
      const check = { admits: (message: Message) => history.check(message) === "consistent" }
      for (let i = 0; i < 3; i++) log.step({ ...whole(1), bytes: new Uint8Array(PAYLOAD.length) }, check)
      log.step(whole(1), check)
      const applied = Effect.as(node.store.awaitOffset(INDEX + 1), "applied")
      expect(yield* Effect.raceFirst(applied, node.store.failure)).toBe("applied")
      expect(lines).toEqual([expect.stringMatching(/^Error: Dropped a metadata log message from node 2, /)])
      yield* node.close
    }).pipe(Effect.provide(Logger.layer([logger])))
  })

  it.live("of a new term gets space in a completely full WAL", () =>
    Effect.gen(function* () {
      const node = yield* startNode(smallDisk(), { others: [LEADER], wal: { segmentsMax: 3 } })
      const entries = [{ index: 1, term: 1, kind: EntryKind.Command, payload: encodeCommand(creation("t", 1)) }]
      const envelope = { from: LEADER, to: SELF, term: 1, round: 1 }
      node.log.shared!.step({ _tag: "Append", ...envelope, previousIndex: 0, previousTerm: 0, entries, commit: 1 })
      yield* node.store.awaitOffset(2)
      yield* fillLog(node)
      node.log.shared!.step(whole(2))
      yield* recycle(node)
      yield* node.store.awaitOffset(INDEX + 1)
      yield* node.close
    })
  )
})
